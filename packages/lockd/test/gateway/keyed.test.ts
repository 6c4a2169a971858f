import { type KeyedOptions, usableMs } from '@lockd/client/protocol';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { GATEWAY_LIMITS } from '../../src/requests/limits.ts';
import { type FixtureConnection, GatewayFixture } from '../support/gateway-fixture.ts';

const keyOf = (word: string): string => word.padEnd(16, '.');

/** A connection without a session. Each call returns a function that reads the current answer. */
class Caller {
  readonly connection: FixtureConnection;
  readonly #fixture: GatewayFixture;
  #id = 0;

  constructor(fixture: GatewayFixture, node: string) {
    this.#fixture = fixture;
    this.connection = fixture.connect(node);
  }

  acquire(key: string, waitMs = 0, leaseMs = 6000, options: KeyedOptions | null = null, names = ['a']) {
    return this.send('keyed-acquire', names, keyOf(key), waitMs, leaseMs, options);
  }

  extend(key: string, leaseMs: number) {
    return this.send('keyed-extend', ['a'], keyOf(key), leaseMs);
  }

  release(key: string, names = ['a']) {
    return this.send('keyed-release', names, keyOf(key));
  }

  send(type: string, ...fields: unknown[]): () => Record<string, unknown> | undefined {
    const id = ++this.#id;
    this.connection.send([type, id, ...fields]);
    this.#fixture.turn();
    return () => {
      const answers = [
        ...this.connection.all('result').flatMap(([, of, value]) => (of === id ? [value] : [])),
        ...this.connection
          .all('error')
          .flatMap(([, , of, code, message, outcome, retryable, detail]) =>
            of === id ? [{ code, message, outcome, retryable, ...detail }] : [],
          ),
      ];
      if (answers.length > 1) throw new Error(`request ${id} has several answers`);
      return answers[0] as Record<string, unknown> | undefined;
    };
  }
}

function setUp() {
  const fixture = new GatewayFixture();
  const pass = (ms: number): void => {
    for (let left = ms; left > 0; left -= 50) fixture.advance(Math.min(left, 50));
  };
  const info = (name = 'a') => fixture.node('n1').table.inspect(name);
  return { fixture, pass, info, leader: new Caller(fixture, 'n1'), follower: new Caller(fixture, 'n2') };
}

describe('keyed requests', () => {
  test('a sessionless (keyed) lock can be acquired, extended and released at any node, with one log entry for each request', () => {
    const { fixture, leader, follower, info } = setUp();
    const grant = follower.acquire('k', 0, 6000, { metadata: { job: '7' } })();
    expect(grant).toEqual({ token: 1, validMs: 5780 });
    expect(leader.acquire('k')()).toEqual(grant);
    expect(leader.extend('k', 1000)()).toEqual({ token: 1, validMs: 880 });
    expect(leader.acquire('other')()).toMatchObject({
      code: 'LOCKD_BUSY',
      holder: { token: 1, isKeyed: true, metadata: { job: '7' } },
    });
    expect(info()?.holders).toMatchObject([{ isKeyed: true, restMs: 7000 }]);
    expect(follower.release('k')()).toEqual({ released: true });
    expect(leader.release('k')()).toEqual({ released: false });
    expect(fixture.log).toHaveLength(6);
    expect(Buffer.concat(fixture.log.map(({ bytes }) => bytes)).includes(keyOf('k'))).toBe(false);
    expect(leader.acquire('other')()).toMatchObject({ token: 7 });
  });

  test('a sessionless (keyed) lock outlives its connection, and expires after its lease plus the grace period', () => {
    const { leader, pass, info } = setUp();
    leader.acquire('k');
    leader.connection.break();
    pass(6950);
    expect(info()).toBeDefined();
    pass(50);
    expect(info()).toBeUndefined();
  });

  test.each(['early', 'expired'])(
    'the key of a sessionless lock cannot acquire or extend again after the lock has ended (%s)',
    (key) => {
      const { leader, pass } = setUp();
      leader.release('early');
      leader.acquire('expired');
      pass(7000);
      expect(leader.acquire(key)()).toMatchObject({ code: 'LOCKD_NOT_HELD', retryable: false });
      expect(leader.extend(key, 1000)()).toMatchObject({ code: 'LOCKD_NOT_HELD' });
    },
  );

  test('extending a sessionless (keyed) lock by a short time neither shortens nor prolongs its longer lease', () => {
    const { leader, pass, info } = setUp();
    leader.acquire('k', 0, 60_000);
    for (let second = 0; second < 68; second++) {
      pass(1000);
      leader.extend('k', 300);
    }
    pass(1950);
    expect(info()).toBeDefined();
    pass(50);
    expect(info()).toBeUndefined();
  });

  test('a new leader keeps a sessionless (keyed) lock for the rest of its long lease, despite later short extends', () => {
    const { fixture, leader, pass, info } = setUp();
    leader.acquire('k', 0, 60_000);
    for (let second = 0; second < 30; second++) {
      pass(1000);
      leader.extend('k', 300);
    }
    fixture.elect('n2');
    leader.extend('k', 300);
    pass(39_950);
    expect(info()).toBeDefined();
    pass(7000);
    expect(info()).toBeUndefined();
  });

  test('after a sessionless (keyed) acquire has waited, its validMs counts from the time of the request, and the lock lasts that long', () => {
    const { leader, follower, pass, info } = setUp();
    leader.acquire('first', 0, 600_000);
    const waiter = follower.acquire('second', 100_000, 5000);
    pass(60_000);
    expect(waiter()).toBeUndefined();
    leader.release('first');
    expect(waiter()).toMatchObject({ validMs: 60_000 + usableMs(5000, true) });
    pass(17_450);
    expect(info()).toBeDefined();
    pass(50);
    expect(info()).toBeUndefined();
  });

  test('a sessionless (keyed) acquire that times out reports the holder, and can be retried with the same key', () => {
    const { leader, follower, pass } = setUp();
    leader.acquire('first');
    const waiter = follower.acquire('second', 1000);
    pass(1000);
    expect(waiter()).toMatchObject({ code: 'LOCKD_BUSY', holder: { token: 1 } });
    leader.release('first');
    expect(follower.acquire('second')()).toHaveProperty('token');
  });

  test('a sessionless (keyed) release cancels the waiting acquire that has the same key', () => {
    const { leader, follower, info } = setUp();
    leader.acquire('first');
    const waiter = follower.acquire('second', 1000);
    expect(leader.release('second')()).toEqual({ released: false });
    expect(waiter()).toMatchObject({ code: 'LOCKD_NOT_HELD' });
    expect(info()?.waiterCount).toBe(0);
  });

  test('a sessionless (keyed) waiter is skipped while it is disconnected, and keeps its position in the queue', () => {
    const { fixture, leader, follower } = setUp();
    leader.acquire('first');
    follower.acquire('away', 5000);
    const second = leader.acquire('second', 5000);
    const third = leader.acquire('third', 5000);
    follower.connection.break();
    fixture.turn();
    leader.release('first');
    expect(second()).toHaveProperty('token');
    expect(leader.acquire('away', 0)()).toMatchObject({ code: 'LOCKD_BUSY' });
    const back = leader.acquire('away', 5000);
    leader.release('second');
    expect(back()).toHaveProperty('token');
    expect(third()).toBeUndefined();
  });

  test.each(['older', 'newer'])(
    'if an acquire is waiting on two connections and the %s one closes, the other still gets the lock',
    (which) => {
      const { fixture, leader, follower } = setUp();
      leader.acquire('first');
      const other = new Caller(fixture, 'n1');
      const answers = [follower.acquire('k', 5000), other.acquire('k', 5000)];
      (which === 'older' ? follower : other).connection.break();
      fixture.turn();
      fixture.turn();
      leader.release('first');
      expect(answers[which === 'older' ? 1 : 0]?.()).toHaveProperty('token');
    },
  );

  test('waiting acquires with the same key each keep their own timeout, and get the same fencing token', () => {
    const { leader, follower, pass } = setUp();
    leader.acquire('first', 0, 60_000);
    const short = follower.acquire('k', 1000);
    const long = follower.acquire('k', 4000);
    pass(500);
    const last = leader.acquire('k', 4000);
    pass(1000);
    expect(short()).toMatchObject({ code: 'LOCKD_BUSY', holder: { token: 1 } });
    leader.release('first');
    expect(long()?.['token']).toBeGreaterThan(1);
    expect(last()?.['token']).toBe(long()?.['token']);
  });

  test('sessionless (keyed) requests survive a failover, and a waiting acquire keeps its deadline', () => {
    const { fixture, leader, follower, pass } = setUp();
    leader.acquire('first', 0, 60_000);
    const waiter = follower.acquire('k', 4000);
    pass(1000);
    fixture.elect(undefined);
    const extend = follower.extend('first', 6000);
    pass(1200);
    fixture.elect('n2');
    pass(50);
    expect(extend()).toHaveProperty('token');
    pass(1800);
    expect(waiter()).toMatchObject({ code: 'LOCKD_BUSY' });
    expect(fixture.node('n2').gateway.keyed.underWay).toBe(0);
  });

  test('without a leader, new and waiting sessionless (keyed) acquires fail with a retryable LOCKD_NO_QUORUM', () => {
    const { fixture, leader, follower, pass } = setUp();
    leader.acquire('first');
    const waiter = follower.acquire('k', 300_000);
    fixture.elect(undefined);
    const fresh = follower.acquire('other');
    pass(3050);
    expect(waiter()).toMatchObject({ code: 'LOCKD_NO_QUORUM', outcome: 'unknown', retryable: true });
    expect(fresh()).toMatchObject({ code: 'LOCKD_NO_QUORUM', retryable: true });
  });

  test('sessionless (keyed) requests support shared mode, semaphore permits and acquiring several names at once', () => {
    const { leader } = setUp();
    const shared = ['1', '2'].map((key) => leader.acquire(key, 0, 6000, { mode: 'shared' }, ['s'])());
    expect(shared).toMatchObject([{ token: 1 }, { token: 1 }]);
    const permits = ['1', '2', '3'].map((key) => leader.acquire(key, 0, 6000, { permits: 2 }, ['p'])());
    expect(permits).toMatchObject([{ slot: 1 }, { slot: 2 }, { code: 'LOCKD_BUSY' }]);
    expect(leader.acquire('1', 0, 6000, { permits: 3 }, ['p'])()).toMatchObject({ code: 'LOCKD_INVALID' });
    expect(leader.acquire('1', 0, 6000, null, ['s'])()).toMatchObject({ code: 'LOCKD_INVALID' });
    const both = leader.acquire('k', 1000, 6000, null, ['a', 's']);
    for (const key of ['1', '2']) leader.release(key, ['s']);
    expect(both()).toHaveProperty('token');
    expect(leader.release('k', ['a'])()).toEqual({ released: false });
    expect(leader.release('k', ['s', 'a'])()).toEqual({ released: true });
  });

  test.each([
    ['key', [['a'], 'short', 0, 1000]],
    ['leaseMs', [['a'], keyOf('k'), 0, 249]],
    ['leaseMs', [['a'], keyOf('k'), 0, 604_800_001]],
    ['waitMs', [['a'], keyOf('k'), 300_001, 1000]],
    ['distinct', [['a', 'a'], keyOf('k'), 0, 1000]],
    ['minHoldMs', [['a'], keyOf('k'), 0, 1000, { minHoldMs: 5 }]],
    ['exclusive', [['a', 'b'], keyOf('k'), 0, 1000, { mode: 'shared' }]],
  ])('an invalid sessionless (keyed) acquire gets LOCKD_INVALID with a message that contains "%s"', (word, fields) => {
    const { fixture, leader } = setUp();
    expect(leader.send('keyed-acquire', ...fields)()).toMatchObject({
      code: 'LOCKD_INVALID',
      message: expect.stringContaining(word),
    });
    expect(fixture.log).toEqual([]);
  });

  test('a node at its memory limit refuses new sessionless (keyed) locks, but serves a repeated acquire, an extend and a release', () => {
    const { fixture, leader } = setUp();
    leader.acquire('k');
    fixture.budgets.set('n1', 1);
    fixture.node('n1').follow();
    expect(leader.acquire('new', 0, 6000, null, ['b'])()).toMatchObject({ code: 'LOCKD_OVERLOADED', retryable: true });
    expect([leader.acquire('k')(), leader.extend('k', 1000)()]).toMatchObject([{ token: 1 }, { token: 1 }]);
    expect(leader.release('k')()).toEqual({ released: true });
  });

  test('a connection at its limit of waiting sessionless (keyed) acquires is refused another, but can still release', () => {
    const { fixture, leader } = setUp();
    leader.acquire('first');
    const limit = vi.spyOn(GATEWAY_LIMITS, 'maxKeyedPerConnection', 'get').mockReturnValue(2 as never);
    onTestFinished(() => limit.mockRestore());
    for (const key of ['1', '2']) leader.acquire(key, 1000);
    expect(leader.acquire('more', 1000)()).toMatchObject({ code: 'LOCKD_OVERLOADED' });
    expect(fixture.node('n1').metrics.render()).toContain('lockd_refused_overloaded_total 1\n');
    expect(leader.release('first')()).toEqual({ released: true });
  });
});
