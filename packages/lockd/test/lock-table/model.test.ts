import { sampleSize } from '@lockd/testkit';
import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { type Command, MODE, OP } from '../../src/lock-table/commands/definitions.ts';
import type { LockTable } from '../../src/lock-table/lock-table.ts';
import { TABLE_LIMITS, type TableLimits } from '../../src/lock-table/state/limits.ts';
import { LeaderBooks } from './leader-books.ts';
import { Model } from './model.ts';
import type { Call } from './recording-sink.ts';
import { acquireOf, type Step, script, story } from './scripts.ts';
import { LEVELS, tableAt } from './table-fixture.ts';

// The property tests run thousands of cases, possibly on a busy machine.
vi.setConfig({ testTimeout: 120_000 });

/** Returns the immediate response to the last command, in the model's format. */
function answerOf(calls: readonly Call[], session: number, seq: number): string | undefined {
  let answer: string | undefined;
  for (const [name, ...args] of calls) {
    const isMine = args[0] === session && args[1] === seq;
    switch (name) {
      case 'answered':
        if (isMine) answer = `ok:${JSON.stringify(args[2])}`;
        break;
      case 'refused':
        if (isMine) answer = String(args[2]);
        break;
      case 'granted':
        if (isMine) answer = `granted:${String(args[2])}:${(args[3] as { slot?: number } | null)?.slot ?? 0}`;
        break;
      case 'waiting':
        if (isMine) answer = 'waiting';
        break;
      case 'ended':
        if (isMine) answer = `ended:${String(args[2])}`;
        break;
      default:
    }
  }
  return answer;
}

function isAnswered(command: Command): boolean {
  return command[0] <= OP.open;
}

function toldSender(command: Command, calls: readonly Call[]): string | undefined {
  if (!isAnswered(command)) return undefined;
  if (command[0] === OP.open) {
    const opened = calls.find(([name]) => name === 'sessionOpened');
    const refused = calls.find(([name]) => name === 'openRefused');
    return opened === undefined ? (refused?.[2] as string) : `opened:${String(opened[1])}`;
  }
  const [, session, , seq] = command as readonly [number, number, number, number];
  return answerOf(calls, session, seq);
}

/**
 * Compares the lock table with the model. Set `withTokens` to false if work is spread over several log entries, because
 * the fencing tokens then differ.
 */
function compare(table: LockTable, model: Model, withTokens: boolean): void {
  for (const name of ['a', 'b', 'c', 'd']) {
    const info = table.inspect(name);
    const holders = (info?.holders ?? [])
      .map((h) => `${h.session}/${h.handle} ${h.mode} ${withTokens ? h.token : ''}`)
      .sort();
    const modes = ['exclusive', 'shared', 'permit'];
    const expected = model
      .holdersOf(name)
      .map((r) => `${r.session}/${r.handle} ${modes[r.mode]} ${withTokens ? r.token : ''}`)
      .sort();
    expect(holders, `holders of ${name}`).toEqual(expected);
    const waiters = (info?.waiters ?? []).map((w) => `${w.session}/${w.handle}`);
    expect(waiters, `waiters of ${name}`).toEqual(model.waitersOf(name).map((r) => `${r.session}/${r.handle}`));
    const keys = (table.inspectJobs(name, 0).completions ?? []).map(({ key }) => `1:${name}${key}`);
    const completed = model.completions.map(({ key }) => key).filter((key) => key.startsWith(`1:${name}`));
    expect(keys, `completions of ${name}`).toEqual(completed.toReversed());
    expect(info?.limit ?? undefined, `limit of ${name}`).toBe(model.limitOf(name));
  }
  expect(table.counters().sessions).toBe(model.sessions.length);
}

function run(level: number, steps: readonly Step[], limits: TableLimits = TABLE_LIMITS): void {
  const isWhole = limits === TABLE_LIMITS;
  const leader = new LeaderBooks(tableAt(level, limits));
  const model = new Model(level);
  const writer = leader.writer();
  const highest = new Map<string, number>();
  for (const step of steps) {
    const before = leader.reserves;
    const command = writer.next(step);
    if (command === undefined) continue;
    const { index, term } = writer;
    leader.table.apply(command, index, term, leader.sink);
    const calls = leader.sink.take();
    if (command[0] === OP.endReserve) {
      const named = before.find(({ generation }) => generation === command[1]);
      const why = command[1] % 4 === 0 ? 'minHold' : 'delay';
      // Grant numbers are internal to the table, so the reservation is identified by name, handle and age.
      const sameKind = before.filter(
        ({ key, handle, generation }) =>
          key === named?.key && handle === named.handle && generation % 4 === command[1] % 4,
      );
      const place = named === undefined ? -1 : sameKind.indexOf(named);
      const meant = model.reservations.filter(
        (r) => r.name === named?.key && r.of.handle === named?.handle && r.why === why,
      )[place];
      if (meant !== undefined && command[2] === term) model.endReservation(meant, index, term);
      else model.apply([OP.continueWork], index, term);
    } else {
      model.apply(command, index, term);
    }
    leader.note(calls);
    while (leader.table.hasWorkLeft) {
      leader.table.apply([OP.continueWork], ++writer.index, term, leader.sink);
      leader.note(leader.sink.take());
    }
    compare(leader.table, model, isWhole);
    if (!isWhole) continue;
    expect(toldSender(command, calls), 'answer').toBe(isAnswered(command) ? model.answer : undefined);
    checkTokens(calls, leader.table, highest, index);
  }
}

/** Checks that tokens increase per name, or per slot for permits. Overlapping shared grants may have the same token. */
function checkTokens(calls: readonly Call[], table: LockTable, highest: Map<string, number>, index: number): void {
  for (const [name, ...args] of calls) {
    if (name !== 'granted') continue;
    const [session, handle, token, detail] = args as [
      number,
      number,
      number,
      { slot?: number; shares?: number } | null,
    ];
    expect(token).toBeLessThanOrEqual(index);
    if (detail?.shares !== undefined) continue;
    for (const lock of ['a', 'b', 'c', 'd']) {
      const info = table.inspect(lock);
      const mine = info?.holders.find((h) => h.session === session && h.handle === handle);
      if (mine === undefined) continue;
      const key = `${lock}#${detail?.slot ?? 0}`;
      const before = highest.get(key) ?? 0;
      if (token < before) throw new Error(`token ${token} on ${key} after ${before}`);
      highest.set(key, token);
    }
  }
}

describe.each(LEVELS)('the table at level %i against a naive model', (level) => {
  test('random command sequences give the same responses, holders, waiters and fencing tokens in the lock table and in a reference model (guarantee 1)', async () => {
    await fc.assert(
      fc.property(script(60), (steps) => run(level, steps)),
      { numRuns: sampleSize(150) },
    );
  });

  test('the lock table matches a reference model when three clients contend for two locks (guarantee 1)', {
    tags: 'thorough',
  }, async () => {
    await fc.assert(
      fc.property(story, (steps) => run(level, steps)),
      { numRuns: sampleSize(500) },
    );
  });

  test('a waiter that was skipped while disconnected is granted the lock when it resends its acquire', () => {
    const acquire = { do: 'acquire', name: 0, waits: true, lease: false, options: null } as const;
    run(level, [
      { do: 'open', nonce: 0, flags: 0 },
      { do: 'open', nonce: 1, flags: 0 },
      { ...acquire, by: 1 },
      { ...acquire, by: 0 },
      { do: 'detach', by: 0, isLate: false },
      { do: 'on-handle', op: OP.release, by: 1, back: 0 },
      { do: 'repeat', back: 2 },
    ]);
  });

  test('a waiter for more permits than a semaphore’s lowered limit is refused when it reaches the head of the queue', () => {
    const options = { mode: MODE.permit, limit: 2, several: true } as const;
    run(level, [
      { do: 'open', nonce: 0, flags: 0 },
      { do: 'acquire', by: 0, name: 0, waits: false, lease: false, options: null },
      { do: 'acquire', by: 0, name: 0, waits: true, lease: false, options: null },
      acquireOf(0, 0, options),
      { do: 'set-limit', by: 0, name: 0, limit: 1 },
      { do: 'on-handle', op: OP.release, by: 0, back: 3 },
      { do: 'on-handle', op: OP.release, by: 0, back: 3 },
    ]);
  });

  test('the lock table has the same holders and waiters as a reference model if its work is spread over many log entries', async () => {
    await fc.assert(
      fc.property(script(80), (steps) => run(level, steps, { ...TABLE_LIMITS, maxWorkPerEntry: 1 })),
      { numRuns: sampleSize(80) },
    );
  });

  test('the lock table matches a reference model for random sequences of up to 600 commands', {
    tags: 'thorough',
  }, async () => {
    await fc.assert(
      fc.property(script(600), (steps) => run(level, steps)),
      { numRuns: sampleSize(6) },
    );
  });
});
