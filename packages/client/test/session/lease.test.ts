import { LockLost } from '@lockd/client';
import { describe, expect, test, vi } from 'vitest';
import { ScriptedCluster } from '../support/scripted-cluster.ts';
import { connected, connecting, outcome, soon } from '../support/setup.ts';
import { World } from '../support/world.ts';

/** The usable part of a 15 s session: the TTL minus 2 % and 100 ms. */
const USABLE_MS = 15_000 * 0.98 - 100;

test('the client relies on 98 % of a session TTL, a `lease` and a `maxHold`, less 100 ms', async () => {
  const world = new World();
  const client = await connecting(world, new ScriptedCluster(world), { sessionTtl: '1m' });
  const locks = [
    await soon(world, client.acquire('session')),
    await soon(world, client.acquire('lease', { lease: 15_000 })),
    await soon(world, client.acquire('maxHold', { maxHold: 15_000 })),
  ];
  const remaining = [60_000 * 0.98 - 100, USABLE_MS, USABLE_MS];
  for (const [place, lock] of locks.entries()) expect(lock.remaining).toBeCloseTo(remaining[place] as number, 0);
});

describe('the session', () => {
  test('a session is renewed every third of its TTL, with increasing renewal numbers', async () => {
    const { world, cluster } = await connected();
    cluster.frames.length = 0;
    await world.advance(30_100);
    expect(cluster.sent('renew').map(([, , stamp]) => stamp)).toEqual([1, 2, 3, 4, 5, 6]);
  });

  test("a lock stays held for as long as the session's renewals are acknowledged", async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    await world.advance(60_000);
    expect(lock.held).toBe(true);
    expect(lock.remaining).toBeGreaterThan(USABLE_MS - 5001);
  });

  test('a session with a TTL of 3 minutes survives in a hidden browser tab, whose timers run once a minute', async () => {
    const { world, client } = await connected({ sessionTtl: '3m' });
    const lock = await soon(world, client.acquire('a'));
    const { clock } = world;
    const after = clock.after.bind(clock);
    clock.after = (delayMs, callback, keepsAlive) => {
      const dueMs = Math.ceil((clock.nowMs() + delayMs) / 60_000) * 60_000;
      return after(dueMs - clock.nowMs(), callback, keepsAlive);
    };
    await world.advance(3_600_000);
    expect(lock.held).toBe(true);
  });

  test('a session becomes `suspect` after half of its TTL without an acknowledged renewal, and recovers with the next one', async () => {
    const { world, cluster, client } = await connected();
    const events: string[] = [];
    client.on('suspect', () => events.push('suspect'));
    client.on('recovered', () => events.push('recovered'));
    const lock = await soon(world, client.acquire('a'));
    cluster.acknowledgesRenewals = false;
    await world.advance(7400);
    expect(lock.state).toBe('held');
    await world.advance(200);
    expect(lock.state).toBe('suspect');
    expect(lock.held).toBe(true);
    expect(lock.signal.aborted).toBe(false);
    expect(events).toEqual(['suspect']);
    cluster.acknowledgesRenewals = true;
    await world.advance(5000);
    expect(lock.state).toBe('held');
    expect(events).toEqual(['suspect', 'recovered']);
  });

  test('a client counts the session TTL from when the acknowledged renewal was sent, not from when the response arrived (guarantee 7)', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    world.delayMs = 400;
    const sentMs = world.clock.nowMs() + 5000;
    await world.advance(5900);
    expect(cluster.sent('renew').length).toBeGreaterThan(0);
    expect(lock.remaining).toBeCloseTo(USABLE_MS - (world.clock.nowMs() - sentMs), -2);
  });

  test('the client counts its session TTL from when the acknowledged renewal was sent, even if it has sent newer renewals since', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const held: (() => void)[] = [];
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'renew') return false;
      held.push(() => connection.push(['renewed', message[1], message[2]]));
      return true;
    };
    const startMs = world.clock.nowMs();
    // Unrelated traffic keeps the connection alive.
    for (let second = 0; second < 12; second++) {
      void outcome(client.inspect('x'));
      await world.advance(1000);
    }
    held[0]?.();
    await world.settle();
    expect(lock.remaining).toBeCloseTo(USABLE_MS - (world.clock.nowMs() - startMs - 5000), -2);
  });

  test('a session is lost if no renewal is acknowledged, and its lock signals abort before the TTL ends', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const { signal } = lock;
    cluster.acknowledgesRenewals = false;
    await world.advance(USABLE_MS - 100);
    expect(lock.held).toBe(true);
    await world.advance(101);
    expect(lock.held).toBe(false);
    expect(lock.remaining).toBe(0);
    expect(signal.aborted).toBe(true);
    expect(signal.reason).toBeInstanceOf(LockLost);
    expect(signal.reason).toMatchObject({ code: 'LOCKD_LOST', reason: 'session-expired', token: lock.token });
    expect(() => lock.assertHeld()).toThrow(LockLost);
    await expect(lock.release()).rejects.toMatchObject({ code: 'LOCKD_LOST' });
  });

  test('lock signals abort when the session expires, even if the client has no connection', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    await world.advance(15_000);
    expect(lock.signal.aborted).toBe(true);
  });

  test('a client closes an expired session and opens a new one, and the old locks stay lost', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const old = cluster.session;
    const events: unknown[] = [];
    client.on('lost', (event) => events.push(event));
    cluster.acknowledgesRenewals = false;
    await world.advance(14_700);
    expect(events).toEqual([{ session: old.id, reason: 'session-expired' }]);
    expect(cluster.sessions.has(old.id)).toBe(false);
    expect(cluster.sent('close').map((message) => message[1])).toEqual([old.id]);
    expect(client.session).toBe(cluster.session.id);
    expect(client.session).not.toBe(old.id);
    cluster.acknowledgesRenewals = true;
    const again = await soon(world, client.acquire('a'));
    expect(again.token).toBeGreaterThan(lock.token);
    expect(lock.held).toBe(false);
  });

  test('a client repeats the request to close an expired session until it is acknowledged', async () => {
    const { world, cluster } = await connected();
    const old = cluster.session;
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    await world.advance(20_000);
    expect(cluster.sessions.has(old.id)).toBe(true);
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'close') return false;
      cluster.intercept = undefined;
      connection.break();
      return true;
    };
    for (const endpoint of cluster.endpoints) cluster.start(endpoint);
    cluster.elect('fake://n1');
    await world.advance(10_000);
    expect(cluster.sent('close').length).toBeGreaterThan(1);
    expect(cluster.sessions.has(old.id)).toBe(false);
    cluster.frames.length = 0;
    await world.advance(10_000);
    expect(cluster.sent('close')).toEqual([]);
  });

  test('locks are lost immediately when the server ends their session', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    cluster.endSession(cluster.session.id, true);
    await world.settle();
    expect(lock.held).toBe(false);
    expect(lock.signal.reason).toMatchObject({ reason: 'session-ended' });
    expect((await soon(world, client.acquire('a'))).held).toBe(true);
  });

  test('a client detects at its next reconnect that the server has ended its session, if the notification was lost', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    cluster.endSession(cluster.session.id, false);
    cluster.breakConnections();
    await world.settle();
    expect(lock.signal.reason).toMatchObject({ reason: 'session-ended' });
    expect((await soon(world, client.acquire('a'))).held).toBe(true);
  });

  test('when a session expires, its waiting acquires fail with a retryable error, and unsent ones move to the next session', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const waiting = outcome(client.acquire('a', { wait: '1m' }));
    await world.settle();
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    await world.settle();
    const unsent = outcome(client.acquire('b', { wait: '1m' }));
    await world.advance(16_000);
    expect(waiting.error).toMatchObject({ code: 'LOCKD_SESSION_EXPIRED', retryable: true, outcome: 'unknown' });
    expect(unsent.state).toBe('pending');
    for (const endpoint of cluster.endpoints) cluster.start(endpoint);
    cluster.elect('fake://n2');
    await world.advance(3000);
    expect(unsent.value?.held).toBe(true);
  });
});

test('an unsent re-entrant acquire fails when its session expires, instead of moving to the next session', async () => {
  const { world, cluster, client } = await connected();
  const lock = await soon(world, client.acquire('a'));
  for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
  await world.settle();
  const inner = outcome(client.acquire('a', { reentrant: lock, wait: '1m' }));
  await world.advance(15_000);
  expect(inner.error).toMatchObject({ code: 'LOCKD_LOST', reason: 'session-expired', retryable: false });
});

test('a pending extend or upgrade rejects with LOCKD_LOST when its session expires', async () => {
  const { world, cluster, client } = await connected();
  const lock = await soon(world, client.acquire('a', { mode: 'shared', lease: '1m' }));
  for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
  const pending = [lock.extend('2m'), lock.upgrade()].map(outcome);
  await world.advance(15_000);
  for (const each of pending)
    expect(each.error).toMatchObject({ code: 'LOCKD_LOST', reason: 'session-expired', retryable: false });
});

test('a release that is waiting for a retry rejects when its session ends', async () => {
  const { world, cluster, client } = await connected();
  const lock = await soon(world, client.acquire('a'));
  cluster.intercept = (connection, message) => {
    if (message[0] !== 'release') return false;
    cluster.refuse(connection, message, 'LOCKD_NO_QUORUM', true);
    cluster.endSession(message[1], true);
    return true;
  };
  const releasing = outcome(lock.release());
  await world.advance(2000);
  expect(releasing.error).toMatchObject({ code: 'LOCKD_SESSION_EXPIRED', outcome: 'unknown' });
});

describe('a process that was frozen', () => {
  test('after a process pause beyond the session TTL, a lock shows as lost on first access, before any timer has run (guarantee 7)', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    world.clock.freeze(20_000);
    expect(lock.held).toBe(false);
    expect(lock.remaining).toBe(0);
    expect(lock.state).toBe('lost');
    expect(() => lock.assertHeld()).toThrow(LockLost);
    expect(lock.signal.aborted).toBe(true);
  });

  test('reading lock.signal after a long process pause returns an aborted signal, before any timer has run', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const leased = await soon(world, client.acquire('b', { lease: '5s' }));
    expect([lock.signal.aborted, leased.signal.aborted]).toEqual([false, false]);
    world.clock.freeze(5000);
    expect([lock.signal.aborted, leased.signal.aborted]).toEqual([false, true]);
    world.clock.freeze(15_000);
    expect(lock.signal.aborted).toBe(true);
  });

  test('after a pause shorter than the TTL, a client renews its session, and emits `suspect` only if that gets no response', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const suspicions: number[] = [];
    client.on('suspect', ({ remainingMs }) => suspicions.push(remainingMs));
    world.clock.freeze(10_000);
    await world.advance(10_000);
    expect([lock.state, suspicions]).toEqual(['held', []]);
    cluster.acknowledgesRenewals = false;
    world.clock.freeze(9000);
    await world.advance(3000);
    expect(suspicions).toHaveLength(1);
  });

  test('a client detects that its session expired during a host suspension in which only the wall clock advanced', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const { signal } = lock;
    world.clock.suspend(20_000);
    expect(lock.held).toBe(false);
    await soon(world, client.inspect('x'));
    expect(signal.aborted).toBe(true);
    // The message names both causes, because the client cannot distinguish a suspension from a clock correction.
    expect(String(signal.reason)).toMatch(/the clock jumped forward, or the machine was suspended/);
  });

  test('a wall clock that steps back neither shortens nor extends the session', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    world.clock.suspend(-3_600_000);
    expect(lock.held).toBe(true);
    cluster.acknowledgesRenewals = false;
    await world.advance(14_700);
    expect(lock.held).toBe(false);
  });

  test('after a long process pause, lock signals abort before a response that arrived meanwhile resolves its promise (guarantee 7)', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const order: string[] = [];
    lock.signal.addEventListener('abort', () => order.push('aborted'));
    const reading = client.inspect('x').then(() => order.push('settled'));
    // Put the response in flight. The process then pauses for longer than the TTL, and reads the socket before any
    // timer runs.
    await drain(world, 1);
    world.clock.freeze(20_000);
    await world.settle();
    await reading;
    expect(order).toEqual(['aborted', 'settled']);
  });

  test('after a long process pause, lock signals abort before any new call settles', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const { signal } = lock;
    world.clock.freeze(20_000);
    const controller = new AbortController();
    controller.abort(new Error('mine'));
    const rejected = client.acquire('b', { signal: controller.signal }).catch(() => signal.aborted);
    await expect(rejected).resolves.toBe(true);
  });

  test('after a process pause, a client reads the responses in its socket before it times out an acquire', async () => {
    const { world, client } = await connected();
    const acquiring = outcome(client.acquire('a', { wait: '1s' }));
    await drain(world, 1);
    world.clock.freeze(2000);
    // Follow the order of Node's event loop: timers, then sockets, then `setImmediate` callbacks.
    world.clock.takeTimer(world.clock.nowMs())?.callback();
    for (const deliver of world.wire.splice(0)) deliver();
    await world.settle();
    expect(acquiring.value?.held).toBe(true);
  });

  test('acquire() rejects if its session expires during a process pause before the grant is read', async () => {
    const { world, cluster, client } = await connected();
    const acquiring = outcome(client.acquire('a'));
    await drain(world, 1);
    expect(cluster.holder('a')).toBeDefined();
    world.clock.freeze(20_000);
    await world.settle();
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_SESSION_EXPIRED' });
    expect(cluster.holder('a')).toBeUndefined();
  });
});

test('an abort listener of one lock sees the other locks of the ended session as lost too', async () => {
  const { world, cluster, client } = await connected();
  const first = await soon(world, client.acquire('a'));
  const second = await soon(world, client.acquire('b'));
  const seen: unknown[] = [];
  first.signal.addEventListener('abort', () => {
    try {
      second.assertHeld();
    } catch (error) {
      seen.push(error);
    }
    seen.push(second.signal.aborted, outcome(second.release()));
  });
  cluster.endSession(cluster.session.id, true);
  await world.settle();
  expect(seen).toMatchObject([{ code: 'LOCKD_LOST' }, true, { error: { code: 'LOCKD_LOST' } }]);
});

describe('a lock with its own lease', () => {
  test('the `lease` of an immediately granted lock counts from when the acquire was sent, and is not renewed automatically', async () => {
    const { world, cluster, client } = await connected();
    world.delayMs = 300;
    const acquiring = client.acquire('a', { lease: '5s' });
    const sentMs = world.clock.nowMs();
    await world.advance(700);
    const lock = await acquiring;
    expect(lock.remaining).toBeCloseTo(5000 * 0.98 - 100 - (world.clock.nowMs() - sentMs), -1);
    expect(cluster.sent('extend')).toEqual([]);
    const { signal } = lock;
    await world.advance(4200);
    expect(lock.held).toBe(false);
    expect(signal.reason).toMatchObject({ reason: 'lease-expired' });
    expect((await world.advance(1000), cluster.holder('a'))).toBeUndefined();
  });

  test('lock.extend() counts the new lease from when the request was sent', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lease: '5s' }));
    await world.advance(3000);
    const extending = lock.extend('10s');
    const sentMs = world.clock.nowMs();
    await world.advance(100);
    await extending;
    expect(lock.remaining).toBeCloseTo(10_000 * 0.98 - 100 - (world.clock.nowMs() - sentMs), -1);
    await world.advance(8000);
    expect(lock.held).toBe(true);
    await world.advance(2000);
    expect(lock.held).toBe(false);
  });

  test('if a lock with a `lease` is granted after a wait, the client restarts the lease once before acquire() resolves', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { lease: '5s', wait: '1m' }));
    await world.advance(20_000);
    world.delayMs = 200;
    free();
    // The grant has arrived, but the `extend` that restarts the lease has no response yet.
    await world.advance(300);
    expect(acquiring.state).toBe('pending');
    expect(cluster.sent('extend').map((message) => message.slice(4))).toEqual([[1, 5000]]);
    await world.advance(400);
    expect(acquiring.value?.held).toBe(true);
    expect(acquiring.value?.remaining).toBeCloseTo(5000 * 0.98 - 100 - 500, -3);
  });

  test('acquire() rejects with LOCKD_LOST if the lease of a lock granted after a wait expires before the client can restart it', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { lease: '5s', wait: '1m' }));
    await world.settle();
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'extend') return false;
      cluster.refuse(connection, message, 'LOCKD_NOT_HELD', false);
      return true;
    };
    free();
    await world.settle();
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_LOST', retryable: true });
  });

  test('the client restarts the lease of a lock if the acquire was resent, because the grant may be old', async () => {
    const { world, cluster, client } = await connected();
    cluster.isMute = true;
    const acquiring = outcome(client.acquire('a', { lease: '5s' }));
    await world.settle();
    cluster.isMute = false;
    cluster.breakConnections();
    await world.settle();
    expect(cluster.sent('extend')).toHaveLength(1);
    expect(acquiring.value?.held).toBe(true);
  });

  test('a lock is lost if its lease expires by the wall clock only, as during a host suspension', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lease: '5s' }));
    const { signal } = lock;
    world.clock.suspend(6000);
    expect(lock.held).toBe(false);
    await soon(world, client.inspect('x'));
    expect(signal.aborted).toBe(true);
  });

  test('a lock expires after `maxHold` even though its session is being renewed', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a', { maxHold: '20s' }));
    await world.advance(19_000);
    expect(lock.held).toBe(true);
    await world.advance(1000);
    expect(lock.signal.reason).toMatchObject({ reason: 'max-hold' });
  });

  test('a client connected to a follower counts the `maxHold` of a queued acquire from its last write before the grant', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    cluster.hidesAddresses = true;
    const client = await connecting(world, cluster, { endpoints: ['fake://n3'] });
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { maxHold: '8s', wait: '1m' }));
    // Drop the `inspect` reads with which the client checks that its acquire has not been granted yet.
    cluster.intercept = (_connection, message) => message[0] === 'inspect';
    await world.advance(10_000);
    await soon(world, client.acquire('b'));
    await world.advance(2000);
    free();
    await world.settle();
    expect(acquiring.value?.remaining).toBe(8000 * 0.98 - 100 - 2000);
  });

  test("most of a lock's `maxHold` remains after a long wait, if the client is connected to a follower", async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    cluster.hidesAddresses = true;
    const client = await connecting(world, cluster, { endpoints: ['fake://n3'] });
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { maxHold: '4s', wait: '1m' }));
    await world.advance(20_500);
    free();
    await world.settle();
    expect(acquiring.value?.remaining).toBeGreaterThan(4000 * 0.98 - 100 - 1001);
  });

  test('a client connected to the leader counts the `maxHold` of a queued acquire from its last session renewal before the grant', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { maxHold: '4s', wait: '1m' }));
    await world.advance(20_300);
    free();
    await world.settle();
    expect(acquiring.value?.remaining).toBeGreaterThan(4000 * 0.98 - 100 - 1001);
  });

  test('the error of a `maxHold` that ends early after a wait does not claim that the lock was held for longer', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    const acquiring = client.acquire('a', { maxHold: '10s', wait: '1m' });
    await world.advance(2400);
    free();
    const { signal } = await soon(world, acquiring);
    await world.advance(8000);
    expect(signal.reason).toMatchObject({ reason: 'max-hold' });
    expect((signal.reason as Error).message).toMatch(/its `maxHold` expired$/);
  });

  test('most of a `maxHold` of 500 ms remains after the acquire has waited for almost that long', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { maxHold: 500 }));
    await world.advance(450);
    free();
    await world.settle();
    expect(acquiring.value?.remaining).toBeGreaterThan(500 * 0.98 - 100 - 126);
  });

  test('a client renews its session more often only while an acquire with `maxHold` is waiting', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    cluster.occupy('b');
    const waiting = [client.acquire('a', { maxHold: '1s' }), client.acquire('b', { maxHold: '2s', wait: '3s' })];
    const outcomes = waiting.map(outcome);
    await world.advance(2000);
    expect(cluster.sent('renew').length).toBeGreaterThan(6);
    free();
    await world.advance(3000);
    expect(outcomes.map(({ state }) => state)).toEqual(['fulfilled', 'rejected']);
    cluster.frames.length = 0;
    await world.advance(30_000);
    expect(cluster.sent('renew').length).toBeLessThanOrEqual(6);
  });

  test('a client renews its session less often again once its acquire with the shortest `maxHold` stops waiting', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    cluster.occupy('b');
    void outcome(client.acquire('a', { maxHold: '16s', wait: '1h' }));
    void outcome(client.acquire('b', { maxHold: 500, wait: '1s' }));
    await world.advance(1100);
    cluster.frames.length = 0;
    await world.advance(40_000);
    expect(cluster.sent('renew').length).toBeLessThanOrEqual(10);
  });

  test('maxHold of a resent acquire counts from when it was first sent, not from a later renewal', async () => {
    const { world, cluster, client } = await connected();
    cluster.isMute = true;
    const acquiring = outcome(client.acquire('a', { maxHold: '10s', wait: '1m' }));
    // The lock is granted at once, but the response is lost. The client then reconnects to the leader.
    await world.advance(2000);
    cluster.isMute = false;
    cluster.breakConnections();
    await world.settle();
    expect(acquiring.value?.remaining).toBe(10_000 * 0.98 - 100 - 2000);
  });

  test('`maxHold` counts from when the acquire was sent if the client learns of the grant only after a reconnect', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    const client = await connecting(world, cluster, { endpoints: ['fake://n1'] });
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { maxHold: '10s', wait: '1m' }));
    await world.settle();
    // Drop the grant notification, while renewals are still acknowledged.
    cluster.loses = ([type]) => type === 'granted';
    free();
    await world.advance(6000);
    expect(acquiring.state).toBe('pending');
    cluster.loses = undefined;
    cluster.breakConnections();
    await world.settle();
    expect(acquiring.value?.remaining).toBe(10_000 * 0.98 - 100 - 6000);
  });

  test('the response to a long extend() does not override a shorter extend() that is still in flight', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lease: '5s' }));
    const longer = outcome(lock.extend('10s'));
    const shorter = outcome(lock.extend('2s'));
    cluster.intercept = (_connection, message) => {
      // The server applies the shorter extend, but its response is lost.
      cluster.isMute ||= message[0] === 'extend' && message[5] === 2000;
      return false;
    };
    await world.settle();
    expect([longer.state, shorter.state]).toEqual(['fulfilled', 'pending']);
    const { signal } = lock;
    await world.advance(2000);
    expect(signal.reason).toMatchObject({ reason: 'lease-expired' });
  });

  test('a later extend() determines the lease, although an earlier one is resent after a reconnect and a refusal', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lease: '5s' }));
    cluster.isDeaf = true;
    const shorter = outcome(lock.extend('2s'));
    await world.settle();
    cluster.isDeaf = false;
    // The resent extension gets a retryable error, because there is no leader yet.
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'extend') return false;
      cluster.intercept = undefined;
      cluster.refuse(connection, message, 'LOCKD_NO_QUORUM', true);
      return true;
    };
    cluster.breakConnections();
    await world.settle();
    const longer = outcome(lock.extend('1m'));
    await world.settle();
    expect([shorter.state, longer.state]).toEqual(['pending', 'pending']);
    expect(lock.remaining).toBeLessThan(2000);
    await world.advance(500);
    expect([shorter.state, longer.state]).toEqual(['fulfilled', 'fulfilled']);
    expect(cluster.sent('extend').map((message) => message[5])).toEqual([2000, 2000, 2000, 60_000]);
    await world.advance(30_000);
    expect(lock.held).toBe(true);
  });

  test('extend() rejects with LOCKD_LOST if the lock is stolen before the request arrives', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lease: '5s' }));
    const extending = outcome(lock.extend('5s'));
    cluster.take('a', 'stolen');
    await world.settle();
    expect(extending.error).toMatchObject({ code: 'LOCKD_LOST', reason: 'stolen' });
  });

  test('an extend() that the server rejects leaves the lease unchanged', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lease: '5s' }));
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'extend') return false;
      cluster.refuse(connection, message, 'LOCKD_LIMIT', false);
      return true;
    };
    const extending = outcome(lock.extend('2s'));
    expect(lock.remaining).toBeLessThan(2000);
    await world.settle();
    expect(extending.error).toMatchObject({ code: 'LOCKD_LIMIT' });
    expect(lock.remaining).toBeGreaterThan(4000);
  });

  test('an extend() that shortens the lease takes effect in the client before its response arrives', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lease: '1m' }));
    const { signal } = lock;
    cluster.isMute = true;
    const extending = outcome(lock.extend('2s'));
    await world.advance(1900);
    expect(lock.held).toBe(false);
    expect(signal.reason).toMatchObject({ reason: 'lease-expired' });
    cluster.isMute = false;
    cluster.breakConnections();
    await world.settle();
    expect(extending.error).toMatchObject({ code: 'LOCKD_LOST' });
  });
});

describe('a host that was suspended together with its timers', () => {
  test('after a host suspension shorter than the TTL, a client renews its session immediately and keeps its locks', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    await world.advance(1000);
    // After this suspension, the monotonic clock puts the next renewal four seconds away, but the lock has less than
    // two left.
    world.clock.suspend(12_000);
    await world.advance(200);
    expect(cluster.sent('renew')).toHaveLength(1);
    expect(lock.remaining).toBeGreaterThan(USABLE_MS - 201);
  });

  test('after a host suspension, a client detects its expired session before the server can grant its locks to others (guarantee 7)', async () => {
    const { world, cluster, client } = await connected();
    const { signal } = await soon(world, client.acquire('a'));
    await world.advance(2000);
    cluster.acknowledgesRenewals = false;
    world.clock.suspend(11_000);
    await world.advance(USABLE_MS - 13_000 + 1);
    expect(signal.reason).toMatchObject({ reason: 'session-expired' });
  });

  test('a client polls the wall clock to detect a host suspension only while it holds a lock', async () => {
    const { world, client } = await connected();
    const timers = vi.spyOn(world.clock, 'after');
    await world.advance(10_000);
    expect(timers.mock.calls.length).toBeLessThan(20);
    await soon(world, client.acquire('a'));
    await world.advance(1000);
    expect(timers.mock.calls.length).toBeGreaterThan(9);
  });

  test('the time for which the host was suspended counts towards the lease of a lock', async () => {
    const { world, client } = await connected();
    const { signal } = await soon(world, client.acquire('a', { lease: '30s' }));
    world.clock.suspend(12_000);
    await world.advance(30_000 * 0.98 - 100 - 12_000 - 1);
    expect(signal.aborted).toBe(false);
    await world.advance(2);
    expect(signal.reason).toMatchObject({ reason: 'lease-expired' });
  });
});

/**
 * Runs this many event loop iterations, and delivers the messages of each, so that a test can stop between a request
 * and its response.
 */
async function drain(world: World, rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    await new Promise((resolve) => setImmediate(resolve));
    for (const callback of world.clock.turns.splice(0)) callback();
    for (const deliver of world.wire.splice(0)) deliver();
  }
}

describe('a lost lock with a lockDelay, which a release would bypass,', () => {
  test('a client does not release a lock whose lease has expired if that would bypass its `lockDelay`', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lease: 3000, lockDelay: '5s' }));
    const other = await soon(world, client.acquire('b', { lease: 3000 }));
    const { session } = client;
    await world.advance(3000);
    expect([lock.held, other.held]).toEqual([false, false]);
    // The lock without a delay is released at once.
    expect(cluster.sent('release').map(([, , , , handle]) => handle)).toEqual([other.handle]);
    expect(client.session).toBe(session);
  });

  test('a client does not release a lock whose `maxHold` has expired if that would bypass its `lockDelay`', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { maxHold: 3000, lockDelay: '5s' }));
    await world.advance(3000);
    expect(lock.held).toBe(false);
    expect(cluster.sent('release')).toEqual([]);
  });

  test('a client does not close its expired session if that would bypass the `lockDelay` of a lock', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lockDelay: '5s' }));
    const lost = client.session;
    cluster.acknowledgesRenewals = false;
    await world.advance(16_000);
    expect(lock.held).toBe(false);
    expect(cluster.sent('close')).toEqual([]);
    expect(client.session).not.toBe(lost);
  });

  test('a client does not close its expired session while the server may still hold an expired lock with a `lockDelay`', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { maxHold: 10_000, lockDelay: '5s' }));
    cluster.loses = ([type]) => ['renewed', 'ended', 'requests'].includes(type);
    const lost = client.session;
    await world.advance(16_000);
    expect(lock.held).toBe(false);
    expect(client.session).not.toBe(lost);
    expect(cluster.sent('close')).toEqual([]);
  });

  test('a client closes its expired session once the server has reported the expiry of its lock with a `lockDelay`', async () => {
    const { world, cluster, client } = await connected();
    await soon(world, client.acquire('a', { maxHold: 3000, lockDelay: '5s' }));
    await world.advance(4000);
    const lost = client.session;
    cluster.acknowledgesRenewals = false;
    await world.advance(16_000);
    expect(cluster.sent('close').map(([, session]) => session)).toEqual([lost]);
  });

  test('to preserve the `lockDelay` of a lost lock, close() releases the other locks one by one and lets the session expire', async () => {
    const { world, cluster, client } = await connected();
    const lost = await soon(world, client.acquire('a', { maxHold: 3000, lockDelay: '5s' }));
    const held = await soon(world, client.acquire('b', { lockDelay: '5s' }));
    const giveBack = cluster.occupy('c');
    const waiting = outcome(client.acquire('c'));
    await world.advance(3000);
    expect(lost.held).toBe(false);
    const unanswered = outcome(client.acquire('d'));
    await drain(world, 1);
    expect([cluster.holder('d')?.session, unanswered.state]).toEqual([cluster.session.id, 'pending']);
    const closing = outcome(client.close({ force: true }));
    expect(held.held).toBe(false);
    await world.settle();
    expect(closing.state).toBe('fulfilled');
    expect([waiting.error, unanswered.error]).toMatchObject([{ code: 'LOCKD_CLOSED' }, { code: 'LOCKD_CLOSED' }]);
    giveBack();
    expect(cluster.sent('close')).toEqual([]);
    // Only the lost lock remains, until the server ends it.
    expect(['a', 'b', 'c', 'd'].map((name) => cluster.holder(name)?.handle)).toEqual([
      lost.handle,
      undefined,
      undefined,
      undefined,
    ]);
  });

  test('when close() releases locks one by one to preserve a `lockDelay`, it retries a release after a retryable error', async () => {
    const { world, cluster, client } = await connected();
    await soon(world, client.acquire('a', { maxHold: 3000, lockDelay: '5s' }));
    await soon(world, client.acquire('b'));
    await world.advance(3000);
    let refusals = 0;
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'release' || refusals++ > 0) return false;
      cluster.refuse(connection, message, 'LOCKD_OVERLOADED', true);
      return true;
    };
    const closing = outcome(client.close({ force: true }));
    await world.settle();
    expect([refusals, closing.state, cluster.holder('b') === undefined]).toEqual([1, 'pending', false]);
    await world.advance(1000);
    expect([closing.state, cluster.holder('b')]).toEqual(['fulfilled', undefined]);
  });

  test('close() ends the session once the server has expired a lost lock that has a `lockDelay`', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { maxHold: 3000, lockDelay: '5s' }));
    await world.advance(4000);
    expect(lock.held).toBe(false);
    const closing = outcome(client.close());
    await world.settle();
    expect(closing.state).toBe('fulfilled');
    expect(cluster.sent('close').map(([, session]) => session)).toEqual([client.session]);
  });

  test('close() leaves the session to expire, so that `lockDelay` applies, if a re-entered lock expired after its outer acquire was released', async () => {
    const { world, cluster, client } = await connected();
    const root = await soon(world, client.acquire('a', { lease: 3000, lockDelay: '5s' }));
    const inner = await soon(world, client.acquire('a', { reentrant: root }));
    await soon(world, root.release());
    await world.advance(3000);
    expect(inner.held).toBe(false);
    const closing = outcome(client.close());
    await world.settle();
    expect(closing.state).toBe('fulfilled');
    expect(cluster.sent('close')).toEqual([]);
  });

  test('close() ends the session if a lock with a `lockDelay` was granted, but its acquire() was aborted before it resolved', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    const controller = new AbortController();
    const acquiring = outcome(client.acquire('a', { lease: 3000, lockDelay: '5s', signal: controller.signal }));
    await world.settle();
    let confirm = (): void => {};
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'extend') return false;
      confirm = () => connection.push(['ok', message[1], message[2], null]);
      return true;
    };
    free();
    await world.settle();
    controller.abort();
    confirm();
    await world.advance(4000);
    expect([acquiring.state, cluster.holder('a')]).toEqual(['rejected', undefined]);
    void client.close();
    await world.settle();
    expect(cluster.sent('close')).toHaveLength(1);
  });

  test('a client closes its expired session if its lock with a `lockDelay` was released before the expiry', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lockDelay: '5s' }));
    await soon(world, lock.release());
    const lost = client.session;
    cluster.acknowledgesRenewals = false;
    await world.advance(16_000);
    expect(cluster.sent('close').map(([, session]) => session)).toEqual([lost]);
  });
});
