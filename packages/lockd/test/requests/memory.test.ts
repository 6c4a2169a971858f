import { describe, expect, test, vi } from 'vitest';
import { tableBudgetBytes } from '../../src/node/table-budget.ts';
import { Caller, OPTIONS } from '../gateway/caller.ts';
import { GatewayFixture } from '../support/gateway-fixture.ts';

const BUDGET = 200_000;
const MIB = 1024 * 1024;

function fixtureWith(budgets: Readonly<Record<string, number>>): GatewayFixture {
  const fixture = new GatewayFixture();
  for (const [member, bytes] of Object.entries(budgets)) fixture.budgets.set(member, bytes);
  fixture.elect('n1');
  return fixture;
}

test.each([
  ['held', false],
  ['released', true],
])('when %s permits of limiters fill the table, the refusal of a lock names them', (_, isReleased) => {
  const fixture = fixtureWith({ n2: BUDGET });
  const [app, other] = [new Caller(fixture, 'app'), new Caller(fixture, 'other')];
  fixture.node('n1').table.raiseLevel(2, fixture.lastIndex, fixture.term);
  const options = { permits: 10_000, count: 100, minHoldMs: 86_400_000 };
  for (let user = 0; app.call('acquire', `user:${user}/rate`, 0, null, options) === 'granted'; user++) {
    app.acked = app.seq;
    if (isReleased) app.call('release', app.seq);
  }
  other.fill();
  expect(other.connection.all('error')[0]?.[4]).toMatch(/rates of limiters.* take 0\.[12] MiB.*Use fewer limiters/);
});

describe('when the table is at the budget of the smallest member', () => {
  function full() {
    const fixture = fixtureWith({ n1: 100 * BUDGET, n2: BUDGET });
    const [bystander, greedy] = [new Caller(fixture, 'bystander'), new Caller(fixture, 'greedy')];
    fixture.node('n1').table.raiseLevel(2, fixture.lastIndex, fixture.term);
    bystander.call('acquire', 'job', 0, 60_000, { onceKey: 'monday' });
    bystander.call('acquire', 'greedy', 0);
    greedy.call('acquire', 'greedy', 60_000);
    greedy.fill();
    return { fixture, bystander, greedy };
  }

  test('when the smallest member’s memory budget is used up, new locks and sessions get a retryable error that names that member', () => {
    const { fixture, greedy } = full();
    const { table, lines } = fixture.node('n1');
    expect(table.estimatedBytes).toBeGreaterThan(0.95 * BUDGET);
    expect(table.estimatedBytes).toBeLessThanOrEqual(BUDGET);
    expect(greedy.connection.all('error')[0]?.slice(3, 7)).toEqual([
      'LOCKD_OVERLOADED',
      expect.stringContaining('NODE_OPTIONS of n2'),
      'not-applied',
      true,
    ]);
    expect(greedy.call('acquire-all', ['a', 'b'], 0)).toBe('LOCKD_OVERLOADED');
    expect(greedy.call('count-down', 'latch', 'key', 1000)).toBe('LOCKD_OVERLOADED');
    expect(new Caller(fixture, 'newcomer').connection.all('error')).toMatchObject([{ 3: 'LOCKD_OVERLOADED', 6: true }]);
    expect(lines.filter((line) => line.includes('refusing new locks'))).toHaveLength(1);
  });

  test('when the memory budget is used up, holders can still extend, complete and release, and releases make room again', () => {
    const { fixture, bystander, greedy } = full();
    expect(bystander.call('extend', 1, 60_000)).toBe('ok');
    expect(bystander.call('confirm', 1)).toBe('ok');
    expect(bystander.call('complete', 1, 'monday', 60_000)).toBe('ok');
    expect(new Caller(fixture, 'bystander').session, 'a repeated open').toBe(bystander.session);
    expect(greedy.call('cancel', 1)).toBe('ok');
    for (const handle of [2, 3]) expect(greedy.call('release', handle)).toBe('ok');
    expect(greedy.call('acquire', 'more', 0)).toBe('granted');
  });

  test('when the memory budget is used up, a resent acquire still gets its original grant', () => {
    const { fixture, bystander } = full();
    const connection = fixture.connect('n2');
    connection.send(['attach', 1, bystander.session, 'bystander', 2]);
    fixture.turn();
    connection.send(['acquire', bystander.session, 2, 0, 'greedy', 0]);
    fixture.turn();
    expect(connection.all('granted')).toHaveLength(1);
  });

  test('when the memory budget is used up, operators and steals of held locks can use a small, bounded reserve', () => {
    const { fixture, bystander } = full();
    expect(bystander.call('acquire', 'free name', 0, null, { steal: true })).toBe('LOCKD_OVERLOADED');
    expect(bystander.call('acquire', 'greedy 2', 0, null, { steal: true })).toBe('granted');
    const operator = new Caller(fixture, 'operator', 'n1', 'lockd-cli');
    expect(operator.call('acquire', 'greedy 3', 0, null, { steal: true, minHoldMs: 1000 })).toBe('granted');
    operator.seq = 500;
    operator.fill();
    expect(fixture.node('n1').table.estimatedBytes).toBeGreaterThan(BUDGET);
    expect(fixture.node('n1').table.estimatedBytes).toBeLessThan(1.1 * BUDGET);
  });

  test('the smallest member’s memory budget still limits the cluster while that member is down, until it is removed', () => {
    const { fixture, greedy } = full();
    fixture.budgets.delete('n2');
    fixture.node('n1').follow();
    expect(greedy.call('acquire', 'more', 0, null, OPTIONS)).toBe('LOCKD_OVERLOADED');
    fixture.views.set('n1', { members: ['n1'] });
    fixture.node('n1').follow();
    expect(greedy.call('acquire', 'more', 0, null, OPTIONS)).toBe('granted');
  });
});

describe('the memory budget, against a misbehaving client of the raw protocol', () => {
  function full() {
    const fixture = fixtureWith({ n1: BUDGET });
    const [bystander, greedy] = [new Caller(fixture, 'bystander'), new Caller(fixture, 'greedy')];
    const others = Array.from({ length: 20 }, (_, number) => new Caller(fixture, `other ${number}`));
    bystander.call('acquire', 'own', 0);
    greedy.fill();
    return { fixture, bystander, greedy, others, table: fixture.node('n1').table };
  }

  test.each([
    ['release', 9999],
    ['confirm', 1],
    ['extend', 1, 1000],
    ['set-limit', 'x'.repeat(500), 1],
  ])(
    'the lock table stays near its memory budget if clients never acknowledge the responses to the operation %s',
    { tags: 'thorough' },
    (type, ...args) => {
      const { fixture, bystander, others, table } = full();
      table.raiseLevel(2, fixture.lastIndex, fixture.term);
      for (const other of others) for (let count = 0; count < 200; count++) other.send(type, ...args);
      fixture.turn();
      expect(table.estimatedBytes).toBeLessThan(1.7 * BUDGET);
      expect(bystander.call('release', 1)).toBe('ok');
    },
  );

  test('the lock table stays near its memory budget if a client sends acquires in descending order of sequence number', () => {
    const { fixture, greedy, table } = full();
    greedy.seq = 999;
    greedy.call('confirm', 1);
    greedy.call('release', 1);
    for (let seq = 999; seq > 500; seq--) {
      greedy.connection.send(['acquire', greedy.session, seq, 0, `late ${seq}`, 0, null, OPTIONS]);
      if (seq % 100 === 0) fixture.turn();
    }
    fixture.turn();
    expect(table.estimatedBytes).toBeLessThan(1.1 * BUDGET);
    expect(greedy.connection.all('error').at(-1)).toMatchObject({ 3: 'LOCKD_OVERLOADED', 5: 'unknown' });
  });

  test('the lock table stays near its memory budget if a client marks many job keys as completed under one lock', () => {
    const { fixture, greedy, table } = full();
    for (let count = 0; count < 500; count++) {
      greedy.connection.send([
        'complete',
        greedy.session,
        ++greedy.seq,
        greedy.seq - 1,
        1,
        `${count}`.padEnd(500),
        1000,
      ]);
      fixture.turn();
    }
    expect(table.counters().completions).toBeGreaterThan(0);
    expect(table.estimatedBytes).toBeLessThan(1.1 * BUDGET);
  });

  test('an out-of-memory refusal of a resent acquire is not retryable if the client’s window of 1,024 pending operations is full', () => {
    const { fixture, bystander } = full();
    const isRetryable = (seq: number): unknown => {
      bystander.connection.send(['acquire', bystander.session, seq, 1, 'more', 0, null, OPTIONS]);
      fixture.turn();
      return bystander.connection.all('error').at(-1)?.[6];
    };
    expect([2, 2, 1025, 2].map(isRetryable)).toEqual([true, true, true, false]);
  });
});

describe('requests in flight', () => {
  test('acquires count toward the memory budget before they are applied, so simultaneous bursts at all nodes stay within it', () => {
    const fixture = fixtureWith({ n1: BUDGET, n2: BUDGET });
    const callers = [new Caller(fixture, 'a', 'n1'), new Caller(fixture, 'b', 'n2')];
    for (const caller of callers)
      for (let place = 0; place < 500; place++) caller.send('acquire', `${caller.session}/${place}`, 0, null, OPTIONS);
    fixture.turn();
    expect(fixture.node('n1').table.estimatedBytes).toBeGreaterThan(BUDGET / 2);
    expect(fixture.node('n1').table.estimatedBytes).toBeLessThanOrEqual(BUDGET);
  });

  test('a burst of new sessions stays within the memory budget', () => {
    const fixture = fixtureWith({ n1: BUDGET });
    fixture
      .connect('n1')
      .send(...Array.from({ length: 250 }, (_, id) => ['open', id + 1, `${id}`, 15_000, 0, OPTIONS]));
    fixture.turn();
    expect(fixture.node('n1').table.estimatedBytes).toBeGreaterThan(BUDGET / 2);
    expect(fixture.node('n1').table.estimatedBytes).toBeLessThanOrEqual(BUDGET);
  });

  test('a burst of sessionless (HTTP API) acquires stays within the memory budget', () => {
    const fixture = fixtureWith({ n1: BUDGET });
    const acquire = (id: number) => ['keyed-acquire', id, [`${id}`], 'k'.repeat(16), 0, 60_000, OPTIONS];
    fixture.connect('n1').send(...Array.from({ length: 250 }, (_, id) => acquire(id + 1)));
    fixture.turn();
    expect(fixture.node('n1').table.estimatedBytes).toBeGreaterThan(BUDGET / 4);
    expect(fixture.node('n1').table.estimatedBytes).toBeLessThanOrEqual(BUDGET);
  });

  test('a burst of Redis adapter locks stays within the memory budget, although each copies its session’s metadata', () => {
    const fixture = fixtureWith({ n1: BUDGET });
    const connection = fixture.connect('n1');
    connection.send(['open', 1, 'nonce', 15_000, 0, { metadata: { note: 'x'.repeat(4000) } }]);
    fixture.turn();
    const session = connection.all('opened')[0]?.[2];
    for (let seq = 1; seq <= 250; seq++) connection.send(['redis-acquire', session, seq, 0, [`${seq}`], 'v', 60_000]);
    fixture.turn();
    expect(fixture.node('n1').table.estimatedBytes).toBeGreaterThan(BUDGET / 4);
    expect(fixture.node('n1').table.estimatedBytes).toBeLessThanOrEqual(BUDGET);
  });

  test('an answered request no longer counts as in flight toward the memory budget, even if its session is never idle', () => {
    const fixture = fixtureWith({ n1: BUDGET });
    const caller = new Caller(fixture, 'busy');
    for (let round = 0; round < 200; round++) {
      caller.send('acquire', 'first', 0, null, OPTIONS);
      caller.send('release', caller.seq);
      caller.send('acquire', 'second', 0, null, OPTIONS);
      caller.send('release', caller.seq);
      fixture.turn();
    }
    expect(caller.connection.all('error')).toEqual([]);
  });

  test('requests in flight no longer count toward the memory budget after their connection has closed', () => {
    const fixture = fixtureWith({ n1: BUDGET });
    const [lost, next] = [new Caller(fixture, 'lost', 'n2'), new Caller(fixture, 'next', 'n2')];
    fixture.isCut = true;
    for (let place = 0; place < 200; place++) lost.send('acquire', `${place}`, 0, null, OPTIONS);
    lost.connection.break();
    fixture.turn();
    fixture.isCut = false;
    fixture.advance(1000);
    expect(next.call('acquire', 'name', 0, null, { metadata: { note: 'x'.repeat(4000) } })).toBe('granted');
  });
});

test.each([
  ['the default heap', 4144, '', undefined, 1354],
  ['--max-old-space-size and a large young generation', 320, '--max-old-space-size=128', undefined, 32],
  [
    'two heap size flags, of which the last counts',
    560,
    '--max-old-space-size=128 --max_old_space_size=512',
    undefined,
    160,
  ],
  ['the heap limit of a worker thread', 4144, '', 128, 32],
  ['a tiny heap', 80, '--max-old-space-size=32', undefined, 4],
])(
  'the lock table’s memory budget is derived from the heap size (settings: %s)',
  (_, totalMib, flags, workerOldMib, budgetMib) => {
    expect(Math.floor(tableBudgetBytes({ totalBytes: totalMib * MIB, flags, workerOldMib }) / MIB)).toBe(budgetMib);
  },
);

test.each([3, 48])('a young generation of %i MiB does not change the lock table’s memory budget', (workerYoungMib) => {
  const limits = { totalBytes: (128 + workerYoungMib) * MIB, flags: '', workerOldMib: 4096, workerYoungMib };
  expect(tableBudgetBytes(limits)).toBe(32 * MIB);
});

test('the lock table’s memory budget follows --max-old-space-size in NODE_OPTIONS', () => {
  vi.stubEnv('NODE_OPTIONS', '--max-old-space-size=128');
  expect(tableBudgetBytes()).toBe(32 * MIB);
});
