import { type KeyedOptions, usableMs } from '@lockd/client/protocol';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { GATEWAY_LIMITS } from '../../src/requests/limits.ts';
import type { Responder } from '../../src/requests/responder.ts';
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

function setUp(fixture = new GatewayFixture()) {
  const pass = (ms: number): void => {
    for (let left = ms; left > 0; left -= 50) fixture.advance(Math.min(left, 50));
  };
  const info = (name = 'a') => fixture.node('n1').table.inspect(name);
  return { fixture, pass, info, leader: new Caller(fixture, 'n1'), follower: new Caller(fixture, 'n2') };
}

describe('keyed requests', () => {
  test('a sessionless (HTTP API) lock can be acquired, extended and released at any node, with one log entry for each request', () => {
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

  test('a sessionless (HTTP API) lock outlives its connection, and expires after its lease plus the grace period', () => {
    const { leader, pass, info } = setUp();
    leader.acquire('k');
    leader.connection.break();
    pass(6950);
    expect(info()).toBeDefined();
    pass(50);
    expect(info()).toBeUndefined();
  });

  test.each(['early', 'expired'])(
    'the secret key of a sessionless (HTTP API) lock cannot acquire or extend again after the lock has ended (end: %s)',
    (key) => {
      const { leader, pass } = setUp();
      leader.release('early');
      leader.acquire('expired');
      pass(7000);
      expect(leader.acquire(key)()).toMatchObject({ code: 'LOCKD_NOT_HELD', retryable: false });
      expect(leader.extend(key, 1000)()).toMatchObject({ code: 'LOCKD_NOT_HELD' });
    },
  );

  test('extending a sessionless (HTTP API) lock by a short time neither shortens nor prolongs its longer lease', () => {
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

  test('a new leader keeps a sessionless (HTTP API) lock for the rest of its long lease, despite later short extends', () => {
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

  test('after a sessionless (HTTP API) acquire has waited, the validity period in its response counts from the request, and the lock lasts that long', () => {
    const { leader, follower, pass, info } = setUp();
    leader.acquire('first', 0, 600_000);
    const waiter = follower.acquire('second', 100_000, 5000);
    pass(60_000);
    expect(waiter()).toBeUndefined();
    leader.release('first');
    expect(waiter()).toMatchObject({ validMs: 60_000 + usableMs(5000) });
    pass(17_450);
    expect(info()).toBeDefined();
    pass(50);
    expect(info()).toBeUndefined();
  });

  test('a sessionless (HTTP API) acquire that times out reports the holder, and can be retried with the same secret key', () => {
    const { leader, follower, pass } = setUp();
    leader.acquire('first');
    const waiter = follower.acquire('second', 1000);
    pass(1000);
    expect(waiter()).toMatchObject({ code: 'LOCKD_BUSY', holder: { token: 1 } });
    leader.release('first');
    expect(follower.acquire('second')()).toHaveProperty('token');
  });

  test('a sessionless (HTTP API) release cancels the waiting acquire that has the same secret key', () => {
    const { leader, follower, info } = setUp();
    leader.acquire('first');
    const waiter = follower.acquire('second', 1000);
    expect(leader.release('second')()).toEqual({ released: false });
    expect(waiter()).toMatchObject({ code: 'LOCKD_NOT_HELD' });
    expect(info()?.waiterCount).toBe(0);
  });

  test('a sessionless (HTTP API) waiter is skipped while it is disconnected, and keeps its position in the queue', () => {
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
    'if the same sessionless (HTTP API) acquire is waiting on two connections and the %s connection closes, the other still gets the lock',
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

  test('waiting sessionless (HTTP API) acquires with the same secret key each keep their own timeout, and get the same fencing token', () => {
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

  test('sessionless (HTTP API) requests survive a failover, and a waiting acquire keeps its deadline', () => {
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
    expect(fixture.node('n2').requests.keyed.underWay).toBe(0);
  });

  test('without a leader, new and waiting sessionless (HTTP API) acquires fail with a retryable LOCKD_NO_QUORUM', () => {
    const { fixture, leader, follower, pass } = setUp();
    leader.acquire('first');
    const waiter = follower.acquire('k', 300_000);
    fixture.elect(undefined);
    const fresh = follower.acquire('other');
    pass(3050);
    expect(waiter()).toMatchObject({ code: 'LOCKD_NO_QUORUM', outcome: 'unknown', retryable: true });
    expect(fresh()).toMatchObject({ code: 'LOCKD_NO_QUORUM', retryable: true });
  });

  test('sessionless (HTTP API) requests support shared mode, semaphore permits and acquiring several names at once', () => {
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
  ])(
    'an invalid sessionless (HTTP API) acquire gets LOCKD_INVALID with a message that contains "%s"',
    (word, fields) => {
      const { fixture, leader } = setUp();
      expect(leader.send('keyed-acquire', ...fields)()).toMatchObject({
        code: 'LOCKD_INVALID',
        message: expect.stringContaining(word),
      });
      expect(fixture.log).toEqual([]);
    },
  );

  test('a node at its memory limit refuses new sessionless (HTTP API) locks, but serves a repeated acquire, an extend and a release', () => {
    const { fixture, leader } = setUp();
    leader.acquire('k');
    fixture.budgets.set('n1', 1);
    fixture.node('n1').follow();
    expect(leader.acquire('new', 0, 6000, null, ['b'])()).toMatchObject({ code: 'LOCKD_OVERLOADED', retryable: true });
    expect([leader.acquire('k')(), leader.extend('k', 1000)()]).toMatchObject([{ token: 1 }, { token: 1 }]);
    expect(leader.release('k')()).toEqual({ released: true });
  });

  test('a connection at its limit of waiting sessionless (HTTP API) acquires is refused another, but can still release', () => {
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

describe('repeated keyed requests', () => {
  test('a waiting sessionless (HTTP API) acquire keeps waiting if a duplicate with a shorter wait times out, or a duplicate with another mode is refused', () => {
    const { leader, follower, pass } = setUp();
    leader.acquire('first', 0, 60_000);
    const long = follower.acquire('k', 4000);
    const [short, shared] = [leader.acquire('k', 1000), leader.acquire('k', 1000, 6000, { mode: 'shared' })];
    pass(2000);
    expect([short(), shared(), long()]).toMatchObject([{ code: 'LOCKD_BUSY' }, { code: 'LOCKD_INVALID' }, undefined]);
    leader.release('first');
    expect(long()).toHaveProperty('token');
  });

  test('two waiting sessionless (HTTP API) acquires with the same secret key and different leases each get a `validMs` based on their own lease', () => {
    const { leader, follower, pass, info } = setUp();
    leader.acquire('first', 0, 60_000);
    pass(100);
    const long = follower.acquire('k', 4000, 30_000);
    pass(600);
    const short = leader.acquire('k', 4000, 1000);
    pass(600);
    leader.release('first');
    expect([long(), short()]).toMatchObject([{ validMs: 1200 + usableMs(30_000) }, { validMs: 600 + usableMs(1000) }]);
    pass(30_000);
    expect(info()).toBeDefined();
  });

  test('a sessionless (HTTP API) acquire that reuses a secret key for other lock names takes a separate lock, and is not treated as a retry', () => {
    const { fixture, leader } = setUp();
    leader.acquire('k', 0, 6000, null, ['a', 'b']);
    const isRepeat = (...names: string[]): boolean =>
      fixture.node('n1').requests.keyed.isRepeat(['keyed-acquire', 1, names, keyOf('k'), 0, 6000, null]);
    expect([isRepeat('b', 'a'), isRepeat('a'), isRepeat('a', 'b', 'c'), isRepeat()]).toEqual([
      true,
      false,
      false,
      false,
    ]);
    expect(leader.acquire('k', 0, 6000, null, ['a', 'c'])()).toMatchObject({ code: 'LOCKD_BUSY' });
  });

  test('a sessionless (HTTP API) release that is proposed to Raft twice still reports that it released the lock', () => {
    const { fixture, leader } = setUp();
    leader.acquire('k');
    const { requests } = fixture.node('n1');
    leader.connection.send(['keyed-release', 9, ['a'], keyOf('k')]);
    requests.propose();
    requests.keyed.notifyPossibleLoss();
    fixture.turn();
    expect(fixture.log).toHaveLength(3);
    expect(leader.connection.all('result').slice(1)).toEqual([['result', 9, { released: true }]]);
  });

  test('a sessionless (HTTP API) acquire that is proposed to Raft twice is answered with the result of the later log entry', () => {
    const { fixture, leader } = setUp();
    const { requests, table } = fixture.node('n1');
    leader.connection.send(['keyed-acquire', 9, ['a'], keyOf('k'), 0, 6000]);
    requests.propose();
    requests.keyed.notifyPossibleLoss();
    // The key is released between the two entries, so the grant of the first one must not be reported.
    leader.connection.send(['keyed-release', 10, ['a'], keyOf('k')]);
    fixture.turn();
    expect(leader.connection.all('error').map(([, , id, code]) => [id, code])).toEqual([[9, 'LOCKD_NOT_HELD']]);
    expect(table.inspect('a')).toBeUndefined();
  });

  test('a waiting sessionless (HTTP API) acquire gets its lock even if its node skipped the granting log entry by installing a snapshot', () => {
    const { fixture, leader, follower } = setUp();
    leader.acquire('first');
    const waiter = follower.acquire('k', 4000);
    const { keyed } = fixture.node('n2').requests;
    vi.spyOn(keyed, 'granted').mockImplementationOnce(() => {});
    leader.release('first');
    expect(waiter()).toBeUndefined();
    keyed.stateReplaced();
    fixture.turn();
    expect(waiter()).toHaveProperty('token');
  });
});

describe('the outcome of a refused keyed request', () => {
  test.each([false, true])('is `unknown` if its grant has ended before the response (snapshot: %s)', (isSkipped) => {
    const { fixture, leader, follower, pass, info } = setUp();
    leader.acquire('first');
    const waiter = follower.acquire('k', 4000, 250);
    const node = fixture.node('n2');
    node.lastIndex = fixture.lastIndex;
    leader.release('first');
    expect(info()?.holders).toHaveLength(1);
    pass(500);
    if (isSkipped) {
      vi.spyOn(node.requests.keyed, 'granted').mockImplementationOnce(() => {});
      node.requests.keyed.stateReplaced();
    }
    node.lastIndex = Number.POSITIVE_INFINITY;
    pass(100);
    expect(waiter()).toMatchObject({ code: 'LOCKD_NOT_HELD', outcome: 'unknown' });
  });

  test('is `unknown` if the node has repeated an extend that was applied', () => {
    const { fixture, leader, follower, pass } = setUp();
    leader.acquire('k');
    const node = fixture.node('n2');
    node.lastIndex = fixture.lastIndex;
    const extend = follower.extend('k', 9000);
    leader.release('k');
    fixture.elect(undefined);
    fixture.elect('n1');
    pass(100);
    node.lastIndex = Number.POSITIVE_INFINITY;
    pass(100);
    expect(extend()).toMatchObject({ code: 'LOCKD_NOT_HELD', outcome: 'unknown' });
  });

  test('is `not-applied` if it has only waited, even through a failover', () => {
    const { fixture, leader, follower, pass } = setUp();
    leader.acquire('first');
    const waiter = follower.acquire('k', 1000);
    fixture.elect(undefined);
    fixture.elect('n1');
    pass(1500);
    expect(waiter()).toMatchObject({ code: 'LOCKD_BUSY', outcome: 'not-applied' });
  });
});

describe('keyed requests of a client that disconnects', () => {
  test('a node without a leader drops a disconnected client’s sessionless (HTTP API) acquire, but still forwards that client’s release', () => {
    const { fixture, leader, follower, pass, info } = setUp();
    leader.acquire('k');
    fixture.elect(undefined);
    follower.release('k');
    follower.acquire('other', 0, 6000, null, ['b']);
    follower.connection.break();
    fixture.elect('n1');
    pass(100);
    expect([info('a'), info('b')]).toEqual([undefined, undefined]);
  });

  test.each([
    ['a free lock', 'is proposed', { token: expect.any(Number) }],
    ['a held lock', 'is proposed', { code: 'LOCKD_CONFLICT', outcome: 'unknown' }],
    ['a held lock', 'waits', { code: 'LOCKD_CONFLICT', outcome: 'unknown' }],
    ['a free lock', 'has no leader', { code: 'LOCKD_CONFLICT' }],
  ])(
    'a sessionless (HTTP API) acquire is answered at once if its client half-closes the connection (acquire of %s; the request %s)',
    (lock, state, answer) => {
      const { fixture, leader, follower, info } = setUp();
      const { keyed } = fixture.node('n2').requests;
      if (lock === 'a held lock') leader.acquire('first');
      if (state === 'has no leader') fixture.elect(undefined);
      if (state === 'is proposed') fixture.node('n2').stop();
      const handle = vi.spyOn(keyed, 'handle');
      const [acquired, released] = [follower.acquire('k', 4000), follower.release('k', ['b'])];
      keyed.inputEnded(handle.mock.calls[0]?.[0] as Responder);
      fixture.node('n2').resume();
      fixture.turn();
      expect(acquired()).toMatchObject(answer);
      expect(released()).toEqual(state === 'has no leader' ? undefined : { released: false });
      leader.release('first');
      expect(info()?.holders ?? []).toHaveLength('token' in answer ? 1 : 0);
    },
  );
});

describe('keyed requests that a node cannot serve', () => {
  test('a waiting sessionless (HTTP API) acquire fails with LOCKD_NO_QUORUM, not as busy, if the leader has stopped and never times the wait out', () => {
    const { fixture, leader, follower, pass } = setUp();
    leader.acquire('first');
    pass(100);
    const waiter = follower.acquire('k', 1000);
    fixture.node('n1').stop();
    pass(3950);
    expect(waiter()).toBeUndefined();
    pass(50);
    expect(waiter()).toMatchObject({ code: 'LOCKD_NO_QUORUM', outcome: 'unknown' });
  });

  test('a sessionless (HTTP API) acquire that was never sent to a leader fails with the outcome not-applied', () => {
    const { fixture, follower, pass } = setUp();
    fixture.elect(undefined);
    const answer = follower.acquire('k');
    pass(3000);
    expect(answer()).toMatchObject({ code: 'LOCKD_NO_QUORUM', outcome: 'not-applied' });
  });

  test('a node limits the total number of waiting sessionless (HTTP API) acquires across all connections, and still accepts releases', () => {
    const { fixture, leader, follower } = setUp();
    leader.acquire('first');
    vi.spyOn(GATEWAY_LIMITS, 'maxKeyedPerNode', 'get').mockReturnValue(2 as never);
    const answers = ['1', '2', '3'].map((key) => new Caller(fixture, 'n2').acquire(key, 1000)());
    expect(answers).toMatchObject([undefined, undefined, { code: 'LOCKD_OVERLOADED' }]);
    expect(follower.release('first')()).toEqual({ released: true });
  });

  test('a node stops counting a sessionless (HTTP API) acquire toward its memory budget once it has answered the request', () => {
    const { fixture, leader } = setUp();
    const noted = vi.spyOn(fixture.node('n1').requests.memory, 'noteKeyed');
    leader.acquire('k');
    expect(noted.mock.calls.map(([bytes]) => Math.sign(bytes))).toEqual([1, -1]);
  });
});

test('a waiting sessionless (HTTP API) acquire gets no lock after its client disconnects, even if it was proposed twice and only the first entry commits', () => {
  const { fixture, leader, info } = setUp();
  leader.acquire('first');
  const other = new Caller(fixture, 'n1');
  other.acquire('k', 4000);
  const { requests } = fixture.node('n1');
  requests.keyed.notifyPossibleLoss();
  requests.propose();
  fixture.log.pop();
  other.connection.break();
  fixture.turn();
  leader.release('first');
  expect(info()?.holders).toEqual([]);
});

test('two sessionless (HTTP API) acquires with the same secret key that wait at one node both get the lock, with the same fencing token', () => {
  const { leader, follower } = setUp();
  leader.acquire('first');
  const answers = [follower.acquire('k', 4000), follower.acquire('k', 2000, 9000)];
  leader.release('first');
  expect(answers.map((answer) => answer()?.['token'])).toEqual([4, 4]);
});
