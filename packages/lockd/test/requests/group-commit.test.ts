import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { GroupCommit } from '../../src/requests/group-commit.ts';
import { GATEWAY_LIMITS } from '../../src/requests/limits.ts';

const { gatherMs } = GATEWAY_LIMITS;

/** Polls a batch of `count` commands behind `uncommitted` entries until it is flushed. Returns how long it waited. */
function waitedMs(groupCommit: GroupCommit, count: number, uncommitted: number, fromMs: number): number {
  let nowMs = fromMs;
  while (!groupCommit.shouldFlush(count, uncommitted, nowMs)) nowMs++;
  return nowMs - fromMs;
}

describe('GroupCommit', () => {
  test('group commit does not delay a single command, or a few commands while few entries are uncommitted', () => {
    const groupCommit = new GroupCommit();
    for (let nowMs = 0; nowMs < 1000; nowMs++) {
      expect(groupCommit.shouldFlush(1, 0, nowMs)).toBe(true);
      expect(groupCommit.shouldFlush(2, 5, nowMs)).toBe(true);
    }
  });

  test('group commit holds the commands of half the clients until the other half have sent theirs, and flushes them as one batch', () => {
    const groupCommit = new GroupCommit();
    expect(groupCommit.shouldFlush(50, 0, 0)).toBe(true);
    // The other fifty commands arrive while the first fifty are being written.
    expect(groupCommit.shouldFlush(50, 50, 1)).toBe(false);
    // The first fifty are committed, and most of their clients have sent the next command.
    expect(groupCommit.fullCount).toBe(85);
    expect(groupCommit.shouldFlush(70, 0, 2)).toBe(false);
    expect(groupCommit.shouldFlush(90, 0, 3)).toBe(true);
    // In the next round, the size of the previous batch is the target.
    expect(groupCommit.shouldFlush(20, 0, 5)).toBe(false);
    expect(groupCommit.shouldFlush(100, 0, 6)).toBe(true);
    expect(groupCommit.fullCount).toBe(0);
  });

  test('group commit flushes a batch at its deadline, whatever its size', () => {
    const groupCommit = new GroupCommit();
    expect(groupCommit.shouldFlush(20, 80, 10)).toBe(false);
    expect(groupCommit.deadlineMs).toBe(10 + gatherMs);
    expect(groupCommit.shouldFlush(21, 0, 10 + gatherMs - 1)).toBe(false);
    expect(groupCommit.shouldFlush(21, 0, 10 + gatherMs)).toBe(true);
    expect(groupCommit.deadlineMs).toBeUndefined();
  });

  test('group commit waits exponentially less often while waiting collects no further commands', () => {
    const groupCommit = new GroupCommit();
    const held: number[] = [];
    for (let batch = 0; batch < 250; batch++) if (waitedMs(groupCommit, 20, 80, batch * 10) > 0) held.push(batch);
    expect(held).toEqual([0, 2, 6, 14, 30, 62, 126, 190]);
  });

  test('group commit resets its backoff after one wait that collects enough commands', () => {
    const groupCommit = new GroupCommit();
    for (let batch = 0; batch < 3; batch++) waitedMs(groupCommit, 20, 80, batch * 10);
    let nowMs = 100;
    while (groupCommit.shouldFlush(20, 80, nowMs)) nowMs += 10;
    expect(groupCommit.shouldFlush(95, 0, nowMs + 1)).toBe(true);
    // The backoff was reset. So after a delay that collects no commands, only one batch skips the delay.
    expect(waitedMs(groupCommit, 20, 80, nowMs + 10)).toBe(gatherMs);
    expect(waitedMs(groupCommit, 20, 80, nowMs + 20)).toBe(0);
    expect(waitedMs(groupCommit, 20, 80, nowMs + 30)).toBe(gatherMs);
  });

  test('group commit does not wait to match the size of a large batch from long ago', () => {
    const groupCommit = new GroupCommit();
    expect(groupCommit.shouldFlush(200, 0, 0)).toBe(true);
    expect(groupCommit.shouldFlush(10, 0, 100)).toBe(true);
  });

  test('group commit never delays a command beyond its deadline, for any arrival pattern', async () => {
    const steps = fc.array(fc.record({ come: fc.nat(300), uncommitted: fc.nat(300), afterMs: fc.nat(3) }), {
      maxLength: 200,
    });
    await fc.assert(
      fc.property(steps, (happening) => {
        const groupCommit = new GroupCommit();
        let nowMs = 0;
        let count = 0;
        let sinceMs: number | undefined;
        for (const { come, uncommitted, afterMs } of happening) {
          nowMs += afterMs;
          count += come;
          if (count === 0) continue;
          sinceMs ??= nowMs;
          const isOverdue = nowMs - sinceMs >= gatherMs;
          if (groupCommit.shouldFlush(count, uncommitted, nowMs)) {
            count = 0;
            sinceMs = undefined;
          } else {
            expect(isOverdue).toBe(false);
            expect(groupCommit.fullCount).toBeGreaterThan(count);
          }
        }
      }),
    );
  });
});
