import { describe, expect, test, vi } from 'vitest';
import { RESERVATION_MS, type Report } from '../../../../src/embed/discovery/protocol.ts';
import { InitHandler } from '../../../../src/embed/worker-thread/member/init-handler.ts';
import type { Member } from '../../../../src/embed/worker-thread/member/member.ts';
import type { Connection } from '../../../../src/gateway/connection.ts';
import { silentLogger } from '../../../../src/support/log.ts';
import { TableFixture } from '../../../lock-table/table-fixture.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { OLD } from '../../kubernetes/examples.ts';

test('an instance refuses a second lockd init until the bootstrap of an interrupted first one has finished', async () => {
  let finish: (() => void) | undefined;
  const bootstrap = () => new Promise((resolve) => (finish = () => resolve(OLD)));
  const handler = new InitHandler({
    clock: new FakeClock(),
    log: silentLogger,
    member: { bootstrap } as Partial<Member> as Member,
    report: () => ({ cluster: null }) as Report,
    newName: () => 'name',
    onReleased: () => {},
  });
  const [interrupted, next] = [{}, {}] as [Connection, Connection];
  handler.reserve(interrupted);
  const bootstrapping = handler.bootstrap({}, interrupted);
  await expect.poll(() => finish).toBeDefined();
  expect(handler.reserve(interrupted)).toMatchObject({ ok: true });

  handler.onClosed(interrupted);

  expect(handler.isReserved).toBe(true);
  expect(handler.reserve(next)).toMatchObject({ ok: false, reason: 'reserved' });
  finish?.();
  await bootstrapping;
  expect(handler.reserve(next)).toMatchObject({ ok: true });
});

/** Returns the handler of an instance that belongs to the cluster `OLD`, and two connections to it. */
function setUp(report: Partial<Report> = {}) {
  const clock = new FakeClock();
  const member = {
    record: { cluster: OLD },
    quarantine: vi.fn<Member['quarantine']>().mockResolvedValue(),
    bootstrap: vi.fn<Member['bootstrap']>().mockResolvedValue(OLD),
    readLogs: async () => [{ cluster: OLD, index: 200, term: 7 }] as object[],
  };
  const handler = new InitHandler({
    clock,
    log: silentLogger,
    member: member as unknown as Member,
    report: () => ({ cluster: OLD, leader: null, term: 9, index: 300, ...report }) as Report,
    newName: () => 'name',
    onReleased: () => {},
  });
  const connect = (): Connection => {
    const connection = { cut: () => handler.onClosed(connection) } as Connection;
    return connection;
  };
  return { clock, member, handler, own: connect(), other: connect() };
}

const REPLACEMENT = { replaces: OLD.id, family: OLD.family };

test('lockd init’s exclusive reservation of an instance expires unless it is renewed, and survives the close of another connection', () => {
  const { clock, handler, own, other } = setUp();
  handler.reserve(own);
  clock.advance(RESERVATION_MS - 1);
  handler.reserve(own);
  clock.advance(RESERVATION_MS - 1);
  handler.onClosed(other);
  expect(handler.isReserved).toBe(true);
  clock.advance(1);
  expect(handler.isReserved).toBe(false);
});

test('a reservation outlasts a blocked thread, which could read no renewal, and still expires afterwards', () => {
  const { clock, handler, own } = setUp();
  handler.reserve(own);
  clock.freeze(6 * RESERVATION_MS);
  clock.advance(RESERVATION_MS / 2);
  expect(handler.isReserved).toBe(true);
  clock.advance(RESERVATION_MS / 2);
  expect(handler.isReserved).toBe(false);
});

describe.each(['quarantine', 'bootstrap'] as const)('after a freeze, a waiting %s', (op) => {
  /** Returns a handler that has thawed, and has read the request among these renewals. */
  async function thawed(renewalsBefore: number, renewalsAfter: number) {
    const parts = setUp();
    const { clock, handler, own } = parts;
    handler.reserve(own);
    clock.freeze(RESERVATION_MS);
    for (let count = 0; count < renewalsBefore; count++) handler.reserve(own);
    const answer = handler[op](REPLACEMENT, own);
    for (let count = 0; count < renewalsAfter; count++) handler.reserve(own);
    await new Promise(setImmediate);
    return { ...parts, answer };
  }

  // Renewals that were sent before the command ended can still arrive after the freeze.
  test.each([
    [0, 0],
    [1, 0],
    [0, 1],
    [2, 2],
  ])('is refused if the command is gone (%i old renewals before it, %i after it)', async (before, after) => {
    const { clock, member, answer } = await thawed(before, after);
    clock.advance(RESERVATION_MS);
    expect([await answer, member[op].mock.calls]).toMatchObject([{ reason: 'not-reserved' }, []]);
  });

  test('is refused if only the wall clock has counted the freeze, as in a suspended machine', async () => {
    const { clock, member, handler, own } = setUp();
    handler.reserve(own);
    clock.suspend(RESERVATION_MS);
    const answer = handler[op](REPLACEMENT, own);
    await new Promise(setImmediate);
    clock.advance(RESERVATION_MS);
    expect([await answer, member[op].mock.calls]).toMatchObject([{ reason: 'not-reserved' }, []]);
  });

  test('is obeyed once the command has renewed its reservation again', async () => {
    const { clock, member, handler, own, answer } = await thawed(1, 0);
    expect(member[op]).not.toHaveBeenCalled();
    clock.advance(RESERVATION_MS / 4);
    handler.reserve(own);
    expect(await answer).toMatchObject({ ok: true });
  });
});

test('an instance refuses to stop its node or create a cluster for a lockd init that has not reserved the instance first', async () => {
  const { member, handler, own, other } = setUp();
  const refusals = [{ reason: 'not-reserved' }, { reason: 'not-reserved' }];
  const request = (from: Connection) =>
    Promise.all([handler.quarantine(REPLACEMENT, from), handler.bootstrap(REPLACEMENT, from)]);
  handler.abort();
  handler.onClosed(other);
  handler.reserve(own);
  expect(await request(other)).toMatchObject(refusals);
  handler.abort();
  expect(await request(own)).toMatchObject(refusals);
  expect([member.quarantine.mock.calls, member.bootstrap.mock.calls]).toEqual([[], []]);
});

test('an instance that has a leader refuses the stop request of lockd init --replaces, and keeps its node running', async () => {
  const { member, handler, own } = setUp({ leader: 'wss://b:7101' });
  handler.reserve(own);
  expect(await handler.quarantine(REPLACEMENT, own)).toMatchObject({ ok: false, reason: 'has-leader' });
  expect(member.quarantine).not.toHaveBeenCalled();
});

test('for lockd init --replaces, an instance stops its node, and returns its last term and index and the time to wait for old locks', async () => {
  const { member, handler, own } = setUp();
  handler.reserve(own);
  const log = { ok: true, index: 200, term: 7, firstIndex: OLD.firstIndex, longestTtlMs: 0 };
  expect(await handler.quarantine(REPLACEMENT, own)).toEqual({ ...log, pauseMs: 60_000, coveredTtlMs: 51_428 });
  expect(member.quarantine).toHaveBeenCalledWith(OLD.id, expect.stringContaining('--replaces old'));
  const repeated = await handler.quarantine({ ...REPLACEMENT, pauseMs: 7000 }, own);
  expect(repeated).toEqual({ ...log, pauseMs: 7000, coveredTtlMs: 6000 });
});

test.each<[string, string, Partial<Report>, Record<string, unknown>]>([
  ['refuses', 'a plain bootstrap', {}, {}],
  ['refuses', 'a plain bootstrap even after leaving that cluster', { isRemembered: true }, {}],
  ['refuses', 'to create a replacement without a lineage ID', { isRemembered: true }, { replaces: OLD.id }],
  ['refuses', 'to create a replacement that names no replaced cluster', {}, { family: OLD.family }],
  ['refuses', 'to replace an unrelated cluster', {}, { replaces: 'x', family: 'x' }],
  ['agrees', 'to replace that cluster', {}, REPLACEMENT],
  ['agrees', 'to replace any cluster after leaving its own', { isRemembered: true }, { replaces: 'x', family: 'x' }],
])(
  'an instance that already knows a cluster lets lockd init create another one only as a valid replacement (case: it %s %s)',
  async (verb, _, report, args) => {
    const { member, handler, own } = setUp(report);
    handler.reserve(own);
    const answer = await handler.bootstrap({ ...args, above: 900 }, own);
    const call = [
      'name',
      { id: args['replaces'], family: args['family'] },
      900,
      undefined,
      undefined,
      expect.any(Function),
    ];
    expect([answer, member.bootstrap.mock.calls]).toMatchObject(
      verb === 'agrees' ? [{ ok: true, cluster: OLD }, [call]] : [{ ok: false, reason: 'initialized' }, []],
    );
  },
);

test('the worse of the two logs of an instance counts for the pause and the first index', async () => {
  const { member, handler, own } = setUp();
  const table = Object.defineProperty(new TableFixture().table, 'longestTtlMs', { value: 120_000 });
  member.readLogs = async () => [
    { cluster: OLD, index: 200, term: 7 },
    { index: 900, term: 6, table, leftMs: 1 },
  ];
  handler.reserve(own);
  expect(await handler.quarantine(REPLACEMENT, own)).toMatchObject({
    index: 200,
    highestIndex: 900,
    pauseMs: 140_000,
    longestTtlMs: 120_000,
    left: undefined,
  });
});
