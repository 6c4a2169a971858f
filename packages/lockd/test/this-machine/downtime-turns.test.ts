/** Takes `Downtime` through single turns. The test plays Raft, the lock table and the lease manager. */
import { describe, expect, test, vi } from 'vitest';
import { decodeCommand } from '../../src/lock-table/commands/command.ts';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { KEYED_HANDLE } from '../../src/lock-table/state/keyed-lock.ts';
import { Downtime, type DowntimeDependencies } from '../../src/this-machine/downtime.ts';
import { decodeRecord, type ServingRecord } from '../../src/this-machine/serving-record.ts';
import { FakeClock } from '../support/fake-clock.ts';

const spy = () => vi.fn<() => void>();

/** A node that has served one turn of term 1, at time 0. */
function setUp() {
  const clock = new FakeClock();
  const status = { role: 'leader', term: 1, isReady: true, appliedIndex: 0, lastIndex: 0 };
  const state = { file: '', isRefusing: false, isDiskFull: false, waiting: 0, overdue: [] as object[] };
  const proposed: unknown[] = [];
  const [wake, warn, becameReady, makeSnapshot] = [spy(), spy(), spy(), spy()];
  const table = { steps: 0, minutes: 0, index: 0, hasCompletions: true, counters: () => state, deadlines: () => [] };
  const leases = {
    becameReady,
    withdraw: spy(),
    countsDown: true,
    due: () => state.overdue.splice(0).map((deadline) => ({ deadline, command: [OP.endSession, 1, 1, 1] })),
    nextDeadlineMs: vi.fn<() => number | undefined>(),
  };
  const downtime = new Downtime({
    ...{ clock, table, leases, turns: { wake }, log: { warn } },
    machine: {
      ...{ home: () => 'home', bootId: 'boot', uptimeMs: () => clock.nowMs(), uptimeResolutionMs: 10 },
      readRecord: () => state.file,
      removeRecord: () => Object.assign(state, { file: '' }),
      writeRecord(text: string) {
        if (state.isDiskFull) throw new Error('ENOSPC');
        state.file = text;
      },
    },
    driver: {
      ...{ status: () => status, lastTerm: () => status.term, hasNewProposals: () => false },
      ...{ snapshotIndex: () => 0, makeSnapshot },
      propose(bytes: Uint8Array, _start: number, ends: Uint32Array) {
        if (state.isRefusing) return { type: 'refused' };
        for (const [at, end] of ends.entries())
          proposed.push(decodeCommand(bytes.subarray(ends[at - 1] ?? 0, end), 1)?.[0]);
        status.lastIndex += ends.length;
        return { type: 'accepted', firstIndex: status.lastIndex - ends.length + 1 };
      },
    },
  } as unknown as DowntimeDependencies);
  /** The steps and the minutes that were proposed. */
  const counts = (): number[] =>
    [OP.countStep, OP.countMinute].map((op) => proposed.filter((each) => each === op).length);
  /** Runs a turn after `ms`, and returns whether it serves requests. */
  const turn = (ms = 0): boolean => {
    clock.freeze(ms);
    const isServing = downtime.beginTurn();
    downtime.beforeAnswers();
    return isServing;
  };
  turn();
  return {
    ...{ clock, downtime, status, state, leases, wake, warn, makeSnapshot, counts, turn },
    record: () => decodeRecord(state.file) as ServingRecord,
    apply: (): void => {
      const [steps, minutes] = counts();
      status.appliedIndex = status.lastIndex;
      Object.assign(table, { steps, minutes, index: status.lastIndex });
    },
    reelect: (): void => {
      status.role = 'candidate';
      turn();
      Object.assign(status, { role: 'leader', term: status.term + 1 });
      becameReady.mockClear();
    },
  };
}

describe('while the node serves', () => {
  test('elapsed steps and minutes are proposed once, and the record covers the present', () => {
    const { turn, counts, record } = setUp();
    turn(600_000);
    turn();
    expect([counts(), record()]).toMatchObject([
      [300, 10],
      { at: { timeMs: 600_000 }, stepOriginMs: 0, minuteOriginMs: 0 },
    ]);
    expect(record().untilMs).toBeGreaterThan(600_000);
  });

  test('counts that Raft refuses are proposed again', () => {
    const { turn, counts, state } = setUp();
    state.isRefusing = true;
    turn(2000);
    state.isRefusing = false;
    turn();
    expect(counts()).toEqual([1, 0]);
  });

  test('a pause does not age the deadlines of commands that are not applied yet', () => {
    const { turn, counts, status, apply } = setUp();
    for (const count of [1, 2]) {
      status.lastIndex++;
      turn(600_000);
      expect(counts()).toEqual([count, count]);
      apply();
    }
  });

  test('the counts of a long pause lead to one snapshot, once they are applied', () => {
    const { turn, apply, makeSnapshot } = setUp();
    turn(6 * 3_600_000);
    expect(makeSnapshot).not.toHaveBeenCalled();
    apply();
    turn();
    turn();
    expect(makeSnapshot).toHaveBeenCalledOnce();
  });

  test('each period in which the record cannot be written is logged once', () => {
    const { turn, state, warn } = setUp();
    for (const isDiskFull of [true, true, false, true]) {
      state.isDiskFull = isDiskFull;
      turn(5000);
    }
    expect(warn).toHaveBeenCalledTimes(2);
  });
});

describe('in a new term', () => {
  test('the record is valid for both terms until the node proposes', () => {
    const { turn, reelect, status, state, record } = setUp();
    reelect();
    status.isReady = false;
    expect([turn(), record().terms]).toEqual([false, [1, 2]]);
    status.isReady = true;
    state.overdue.push({ kind: 'once' });
    expect([turn(), record().terms]).toEqual([false, [2]]);
  });

  test('an earlier record is not reused once the file is gone', () => {
    const { turn, reelect, state, counts } = setUp();
    reelect();
    turn();
    reelect();
    state.file = '';
    turn(600_000);
    expect(counts()).toEqual([0, 0]);
  });

  test.each([
    ['session', 1, 0, true],
    ['lease', 1, 0, true],
    ['max-hold', 1, 0, true],
    ['lease', KEYED_HANDLE, 0, false],
    ['lease', KEYED_HANDLE, 1, true],
    ['once', 1, 1, false],
  ])('the log’s time moves up to an overdue %s (handle %d, %d waiters): %s', (kind, handle, waiting, moves) => {
    const { turn, reelect, state, counts, apply, leases } = setUp();
    reelect();
    Object.assign(state, { waiting, overdue: [{ kind, handle, dueMs: 11_000 }] });
    expect([turn(30_000), turn(), counts()]).toEqual([false, false, [moves ? 4 : 0, 0]]);
    apply();
    // The lease manager has more deadlines to check.
    leases.nextDeadlineMs.mockReturnValueOnce(0);
    expect([turn(), turn(), counts()]).toEqual([false, true, [15, 0]]);
    expect(leases.becameReady).toHaveBeenCalledTimes(moves ? 2 : 1);
  });

  test.each([
    ['session', 4],
    ['once', 0],
  ])('a refused expiry (%s) is withdrawn and proposed again without any request', (kind, steps) => {
    const { clock, downtime, turn, reelect, state, counts, wake, leases, apply } = setUp();
    reelect();
    Object.assign(state, { isRefusing: true, overdue: [{ kind, dueMs: 11_000 }] });
    turn(30_000);
    clock.advance(0);
    wake.mockClear();
    clock.advance(100);
    expect(wake).toHaveBeenCalledOnce();
    Object.assign(state, { isRefusing: false, overdue: [{ kind, dueMs: 11_000 }] });
    expect([turn(), counts(), leases.withdraw.mock.calls.length]).toEqual([false, [steps, 0], 1]);
    apply();
    downtime.beforeAnswers();
    expect(wake).toHaveBeenCalledTimes(2);
  });
});
