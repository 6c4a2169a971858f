import { LockLost } from '@lockd/client';
import { describe, expect, test, vi } from 'vitest';
import { ScriptedCluster } from './support/scripted-cluster.ts';
import { connected, connecting, outcome, soon } from './support/setup.ts';
import { World } from './support/world.ts';

/** The usable part of a 15 s session: the TTL minus 2 % and 100 ms. */
const USABLE_MS = 15_000 * 0.98 - 100;

describe('if a member that adds no grace period to leases may become leader', () => {
  /** The TTL that the client assumes for 15 s without a grace period. */
  const WITHOUT_GRACE_MS = (15_000 * 6) / 7;

  test('the client shortens the session TTL, leases and maxHold by a seventh', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    cluster.givesLeaseGrace = false;
    const client = await connecting(world, cluster, { sessionTtl: '1m' });
    const locks = [
      await soon(world, client.acquire('session')),
      await soon(world, client.acquire('lease', { lease: 15_000 })),
      await soon(world, client.acquire('maxHold', { maxHold: 15_000 })),
    ];
    const remaining = [60_000, 15_000, 15_000].map((ms) => (ms * 6 * 0.98) / 7 - 100);
    for (const [place, lock] of locks.entries()) expect(lock.remaining).toBeCloseTo(remaining[place] as number, 0);
  });

  test('the client applies each change of `lease-grace` from the next acknowledged renewal on', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    for (const hasGrace of [false, true]) {
      for (const connection of cluster.connections) connection.push(['lease-grace', hasGrace]);
      await world.advance(5100);
      const usableMs = (hasGrace ? 15_000 : WITHOUT_GRACE_MS) * 0.98 - 100;
      // The last renewal was sent a moment ago.
      expect(lock.remaining).toBeLessThan(usableMs);
      expect(lock.remaining).toBeGreaterThan(usableMs - 300);
    }
  });
});

describe('the session', () => {
  test('is renewed every third of its TTL, with rising stamps', async () => {
    const { world, cluster } = await connected();
    cluster.frames.length = 0;
    await world.advance(30_100);
    expect(cluster.sent('renew').map(([, , stamp]) => stamp)).toEqual([1, 2, 3, 4, 5, 6]);
  });

  test('keeps a lock for as long as renewals are acknowledged', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    await world.advance(300_000);
    expect(lock.held).toBe(true);
    expect(lock.remaining).toBeGreaterThan(USABLE_MS - 5001);
  });

  test('with a TTL of 3 minutes survives in a hidden browser tab, whose timers run once a minute', async () => {
    const { world, client } = await connected({ sessionTtl: '3m' });
    const lock = await soon(world, client.acquire('a'));
    const { clock } = world;
    const after = clock.after.bind(clock);
    clock.after = (delayMs, callback, keepsAlive) => {
      const dueMs = Math.ceil((clock.nowMs + delayMs) / 60_000) * 60_000;
      return after(dueMs - clock.nowMs, callback, keepsAlive);
    };
    await world.advance(3_600_000);
    expect(lock.held).toBe(true);
  });

  test('is suspect after half of the TTL, and recovers with the next acknowledgement', async () => {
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

  test('counts its TTL from when the acknowledged renewal was sent, not from when the response arrived', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    world.delayMs = 400;
    const sentMs = world.clock.nowMs + 5000;
    await world.advance(5900);
    expect(cluster.sent('renew').length).toBeGreaterThan(0);
    expect(lock.remaining).toBeCloseTo(USABLE_MS - (world.clock.nowMs - sentMs), -2);
  });

  test('counts a late acknowledgement from when its own renewal was sent, not a newer one', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const held: (() => void)[] = [];
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'renew') return false;
      held.push(() => connection.push(['renewed', message[1], message[2]]));
      return true;
    };
    const startMs = world.clock.nowMs;
    // Unrelated traffic keeps the connection alive.
    for (let second = 0; second < 12; second++) {
      void outcome(client.inspect('x'));
      await world.advance(1000);
    }
    held[0]?.();
    await world.settle();
    expect(lock.remaining).toBeCloseTo(USABLE_MS - (world.clock.nowMs - startMs - 5000), -2);
  });

  test('is lost if no renewal is acknowledged, and lock signals abort before the TTL ends', async () => {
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

  test('expires, and aborts lock signals, without a connection', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    await world.advance(15_000);
    expect(lock.signal.aborted).toBe(true);
  });

  test('is closed and replaced after it is lost, and its locks stay lost', async () => {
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

  test('repeats the close request for a lost session until it is acknowledged', async () => {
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

  test('a session that the service ended is lost at once', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    cluster.endSession(cluster.session.id, true);
    await world.settle();
    expect(lock.held).toBe(false);
    expect(lock.signal.reason).toMatchObject({ reason: 'session-ended' });
    expect((await soon(world, client.acquire('a'))).held).toBe(true);
  });

  test('is detected as ended at the next attach if the notification was lost', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    cluster.endSession(cluster.session.id, false);
    cluster.breakConnections();
    await world.settle();
    expect(lock.signal.reason).toMatchObject({ reason: 'session-ended' });
    expect((await soon(world, client.acquire('a'))).held).toBe(true);
  });

  test('fails its queued acquires with a retryable error when it is lost, and unsent ones move to the next session', async () => {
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

test('a re-entry into a lock of a lost session fails instead of moving to the next session', async () => {
  const { world, cluster, client } = await connected();
  const lock = await soon(world, client.acquire('a'));
  for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
  await world.settle();
  const inner = outcome(client.acquire('a', { reentrant: lock, wait: '1m' }));
  await world.advance(15_000);
  expect(inner.error).toMatchObject({ code: 'LOCKD_SESSION_EXPIRED' });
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
  test('sees an expired lock as lost on first access, before any timer has run', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    world.clock.freeze(20_000);
    expect(lock.held).toBe(false);
    expect(lock.remaining).toBe(0);
    expect(lock.state).toBe('lost');
    expect(() => lock.assertHeld()).toThrow(LockLost);
    expect(lock.signal.aborted).toBe(true);
  });

  test('gets an aborted signal from `lock.signal`, even if it read the property before the freeze', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const leased = await soon(world, client.acquire('b', { lease: '5s' }));
    expect([lock.signal.aborted, leased.signal.aborted]).toEqual([false, false]);
    world.clock.freeze(5000);
    expect([lock.signal.aborted, leased.signal.aborted]).toEqual([false, true]);
    world.clock.freeze(15_000);
    expect(lock.signal.aborted).toBe(true);
  });

  test('for less than the TTL renews its session, and emits `suspect` only if the renewal gets no response', async () => {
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

  test('detects the loss if only the wall clock advanced during the suspension', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const { signal } = lock;
    world.clock.suspend(20_000);
    expect(lock.held).toBe(false);
    await soon(world, client.inspect('x'));
    expect(signal.aborted).toBe(true);
    // The client cannot distinguish this from a clock correction.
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

  test('aborts its signals before a response that arrived during the freeze settles a promise', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const order: string[] = [];
    lock.signal.addEventListener('abort', () => order.push('aborted'));
    const reading = client.inspect('x').then(() => order.push('settled'));
    // The answer is on the wire; then the process stops for longer than the lease, and reads the socket first.
    await drain(world, 1);
    world.clock.freeze(20_000);
    await world.settle();
    await reading;
    expect(order).toEqual(['aborted', 'settled']);
  });

  test('its signals abort before a call made after the freeze settles', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const { signal } = lock;
    world.clock.freeze(20_000);
    const controller = new AbortController();
    controller.abort(new Error('mine'));
    const rejected = client.acquire('b', { signal: controller.signal }).catch(() => signal.aborted);
    await expect(rejected).resolves.toBe(true);
  });

  test('reads pending responses from its socket before it times out a wait', async () => {
    const { world, client } = await connected();
    const acquiring = outcome(client.acquire('a', { wait: '1s' }));
    await drain(world, 1);
    world.clock.freeze(2000);
    // A timer comes first, then the sockets, and then the end of the turn.
    world.clock.takeTimer(world.clock.nowMs)?.callback();
    for (const deliver of world.wire.splice(0)) deliver();
    await world.settle();
    expect(acquiring.value?.held).toBe(true);
  });

  test('rejects an acquire whose grant arrives after the session is lost', async () => {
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
  test('counts the lease from when the acquire was sent if it is granted at once, and is not renewed automatically', async () => {
    const { world, cluster, client } = await connected();
    world.delayMs = 300;
    const acquiring = client.acquire('a', { lease: '5s' });
    const sentMs = world.clock.nowMs;
    await world.advance(700);
    const lock = await acquiring;
    expect(lock.remaining).toBeCloseTo(5000 * 0.98 - 100 - (world.clock.nowMs - sentMs), -1);
    expect(cluster.sent('extend')).toEqual([]);
    const { signal } = lock;
    await world.advance(4200);
    expect(lock.held).toBe(false);
    expect(signal.reason).toMatchObject({ reason: 'lease-expired' });
    expect((await world.advance(1000), cluster.holder('a'))).toBeUndefined();
  });

  test('counts an extended lease from when the extension was sent', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lease: '5s' }));
    await world.advance(3000);
    const extending = lock.extend('10s');
    const sentMs = world.clock.nowMs;
    await world.advance(100);
    await extending;
    expect(lock.remaining).toBeCloseTo(10_000 * 0.98 - 100 - (world.clock.nowMs - sentMs), -1);
    await world.advance(8000);
    expect(lock.held).toBe(true);
    await world.advance(2000);
    expect(lock.held).toBe(false);
  });

  test('is confirmed once if it is granted from the queue, and counts the lease from the confirmation', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { lease: '5s', wait: '1m' }));
    await world.advance(20_000);
    world.delayMs = 200;
    free();
    // The push has arrived, the confirmation has not been answered.
    await world.advance(300);
    expect(acquiring.state).toBe('pending');
    expect(cluster.sent('extend').map((message) => message.slice(4))).toEqual([[1, 5000]]);
    await world.advance(400);
    expect(acquiring.value?.held).toBe(true);
    expect(acquiring.value?.remaining).toBeCloseTo(5000 * 0.98 - 100 - 500, -3);
  });

  test('rejects the acquire if the lease ends before the grant is confirmed', async () => {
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

  test('is confirmed if the acquire was resent, because the grant may be old', async () => {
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

  test('is lost if only the wall clock passes the end of the lease', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lease: '5s' }));
    const { signal } = lock;
    world.clock.suspend(6000);
    expect(lock.held).toBe(false);
    await soon(world, client.inspect('x'));
    expect(signal.aborted).toBe(true);
  });

  test('maxHold ends a lock that renewals would keep', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a', { maxHold: '20s' }));
    await world.advance(19_000);
    expect(lock.held).toBe(true);
    await world.advance(1000);
    expect(lock.signal.reason).toMatchObject({ reason: 'max-hold' });
  });

  test('maxHold of a queued acquire counts, via a follower, from the last request that was committed before the grant', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    cluster.hidesAddresses = true;
    const client = await connecting(world, cluster, { endpoints: ['fake://n3'] });
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { maxHold: '8s', wait: '1m' }));
    // Drop the reads that would prove that the acquire is still waiting.
    cluster.intercept = (_connection, message) => message[0] === 'inspect';
    await world.advance(10_000);
    await soon(world, client.acquire('b'));
    await world.advance(2000);
    free();
    await world.settle();
    expect(acquiring.value?.remaining).toBe(8000 * 0.98 - 100 - 2000);
  });

  test('most of maxHold remains after a long wait via a follower', async () => {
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

  test('maxHold of a queued acquire counts from the last renewal before the grant, if connected to the leader', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { maxHold: '4s', wait: '1m' }));
    await world.advance(20_300);
    free();
    await world.settle();
    expect(acquiring.value?.remaining).toBeGreaterThan(4000 * 0.98 - 100 - 1001);
  });

  test('most of a short maxHold remains after a wait, because renewals are frequent from the start', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { maxHold: 500 }));
    await world.advance(450);
    free();
    await world.settle();
    expect(acquiring.value?.remaining).toBeGreaterThan(500 * 0.98 - 100 - 126);
  });

  test('renewals are frequent only while an acquire with a maxHold is waiting', async () => {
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

  test('the renewal interval follows the maxHold of the acquires that are still waiting', async () => {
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

  test('maxHold counts from when the acquire was sent if the grant is discovered after a reconnect', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    const client = await connecting(world, cluster, { endpoints: ['fake://n1'] });
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { maxHold: '10s', wait: '1m' }));
    await world.settle();
    // The push gets lost, renewals are acknowledged.
    cluster.loses = ([type]) => type === 'granted';
    free();
    await world.advance(6000);
    expect(acquiring.state).toBe('pending');
    cluster.loses = undefined;
    cluster.breakConnections();
    await world.settle();
    expect(acquiring.value?.remaining).toBe(10_000 * 0.98 - 100 - 6000);
  });

  test('the response to a long extension does not override a shorter one that is still in flight', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lease: '5s' }));
    const longer = outcome(lock.extend('10s'));
    const shorter = outcome(lock.extend('2s'));
    cluster.intercept = (_connection, message) => {
      // Carried out, and its answer is lost.
      cluster.isMute ||= message[0] === 'extend' && message[5] === 2000;
      return false;
    };
    await world.settle();
    expect([longer.state, shorter.state]).toEqual(['fulfilled', 'pending']);
    const { signal } = lock;
    await world.advance(2000);
    expect(signal.reason).toMatchObject({ reason: 'lease-expired' });
  });

  test('a retried extension that is applied after a later one determines the lease', async () => {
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
    expect([shorter.state, longer.state]).toEqual(['pending', 'fulfilled']);
    await world.advance(500);
    expect(shorter.state).toBe('fulfilled');
    expect(cluster.sent('extend').map((message) => message[5])).toEqual([2000, 2000, 60_000, 2000]);
    expect(lock.remaining).toBeLessThan(2000);
  });

  test('an extension rejects with LOCKD_LOST if the lock is stolen before it arrives', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lease: '5s' }));
    const extending = outcome(lock.extend('5s'));
    cluster.take('a', 'stolen');
    await world.settle();
    expect(extending.error).toMatchObject({ code: 'LOCKD_LOST', reason: 'stolen' });
  });

  test('a rejected extension leaves the lease unchanged', async () => {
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

  test('an extension that shortens the lease takes effect in the client before its response arrives', async () => {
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
  test('renews its session right after it resumes, and keeps its locks', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    await world.advance(1000);
    // By the monotonic clock the next renewal is due in four seconds; the lock has less than two.
    world.clock.suspend(12_000);
    await world.advance(200);
    expect(cluster.sent('renew')).toHaveLength(1);
    expect(lock.remaining).toBeGreaterThan(USABLE_MS - 201);
  });

  test('detects an expired session before the server can grant its locks to others', async () => {
    const { world, cluster, client } = await connected();
    const { signal } = await soon(world, client.acquire('a'));
    await world.advance(2000);
    cluster.acknowledgesRenewals = false;
    world.clock.suspend(11_000);
    await world.advance(USABLE_MS - 13_000 + 1);
    expect(signal.reason).toMatchObject({ reason: 'session-expired' });
  });

  test('is detected by a polling timer that runs only while a lock is held', async () => {
    const { world, client } = await connected();
    const timers = vi.spyOn(world.clock, 'after');
    await world.advance(10_000);
    expect(timers.mock.calls.length).toBeLessThan(20);
    await soon(world, client.acquire('a'));
    await world.advance(1000);
    expect(timers.mock.calls.length).toBeGreaterThan(9);
  });

  test('counts the suspension toward a lease that ends after it resumes', async () => {
    const { world, client } = await connected();
    const { signal } = await soon(world, client.acquire('a', { lease: '30s' }));
    world.clock.suspend(12_000);
    await world.advance(30_000 * 0.98 - 100 - 12_000 - 1);
    expect(signal.aborted).toBe(false);
    await world.advance(2);
    expect(signal.reason).toMatchObject({ reason: 'lease-expired' });
  });
});

/** Runs ends of turns and deliveries a limited number of times. */
async function drain(world: World, rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    await new Promise((resolve) => setImmediate(resolve));
    for (const callback of world.clock.turns.splice(0)) callback();
    for (const deliver of world.wire.splice(0)) deliver();
  }
}

describe('a lost lock with a lockDelay, which a release would bypass,', () => {
  test('is not released when its lease expires', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lease: 3000, lockDelay: 5000 }));
    const other = await soon(world, client.acquire('b', { lease: 3000 }));
    const { session } = client;
    await world.advance(3000);
    expect([lock.held, other.held]).toEqual([false, false]);
    // The lock without a delay is released at once.
    expect(cluster.sent('release').map(([, , , , handle]) => handle)).toEqual([other.handle]);
    expect(client.session).toBe(session);
  });

  test('is not released when its maxHold expires', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { maxHold: 3000, lockDelay: 5000 }));
    await world.advance(3000);
    expect(lock.held).toBe(false);
    expect(cluster.sent('release')).toEqual([]);
  });

  test('prevents the client from closing its expired session', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lockDelay: 5000 }));
    const lost = client.session;
    cluster.acknowledgesRenewals = false;
    await world.advance(16_000);
    expect(lock.held).toBe(false);
    expect(cluster.sent('close')).toEqual([]);
    expect(client.session).not.toBe(lost);
  });

  test('prevents closing an expired session if the server has not confirmed the end of its maxHold', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { maxHold: 10_000, lockDelay: 5000 }));
    cluster.loses = ([type]) => ['renewed', 'ended', 'requests'].includes(type);
    const lost = client.session;
    await world.advance(16_000);
    expect(lock.held).toBe(false);
    expect(client.session).not.toBe(lost);
    expect(cluster.sent('close')).toEqual([]);
  });

  test('no longer prevents closing an expired session once the server has reported its end', async () => {
    const { world, cluster, client } = await connected();
    await soon(world, client.acquire('a', { maxHold: 3000, lockDelay: 5000 }));
    await world.advance(4000);
    const lost = client.session;
    cluster.acknowledgesRenewals = false;
    await world.advance(16_000);
    expect(cluster.sent('close').map(([, session]) => session)).toEqual([lost]);
  });

  test('makes close() release the other locks one by one, and leave the session to expire', async () => {
    const { world, cluster, client } = await connected();
    const lost = await soon(world, client.acquire('a', { maxHold: 3000, lockDelay: 5000 }));
    const held = await soon(world, client.acquire('b', { lockDelay: 5000 }));
    const giveBack = cluster.occupy('c');
    const waiting = outcome(client.acquire('c'));
    await world.advance(3000);
    expect(lost.held).toBe(false);
    const unanswered = outcome(client.acquire('d'));
    await drain(world, 1);
    expect([cluster.holder('d')?.session, unanswered.state]).toEqual([cluster.session.id, 'pending']);
    const closing = outcome(client.close());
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

  test('makes close() retry the release of another lock after a retryable error', async () => {
    const { world, cluster, client } = await connected();
    await soon(world, client.acquire('a', { maxHold: 3000, lockDelay: 5000 }));
    await soon(world, client.acquire('b'));
    await world.advance(3000);
    let refusals = 0;
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'release' || refusals++ > 0) return false;
      cluster.refuse(connection, message, 'LOCKD_OVERLOADED', true);
      return true;
    };
    const closing = outcome(client.close());
    await world.settle();
    expect([refusals, closing.state, cluster.holder('b') === undefined]).toEqual([1, 'pending', false]);
    await world.advance(1000);
    expect([closing.state, cluster.holder('b')]).toEqual(['fulfilled', undefined]);
  });

  test('lets close() end the session once the server has ended the lock', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { maxHold: 3000, lockDelay: 5000 }));
    await world.advance(4000);
    expect(lock.held).toBe(false);
    const closing = outcome(client.close());
    await world.settle();
    expect(closing.state).toBe('fulfilled');
    expect(cluster.sent('close').map(([, session]) => session)).toEqual([client.session]);
  });

  test('prevents close() from ending the session if only a re-entry still held it', async () => {
    const { world, cluster, client } = await connected();
    const root = await soon(world, client.acquire('a', { lease: 3000, lockDelay: 5000 }));
    const inner = await soon(world, client.acquire('a', { reentrant: root }));
    await soon(world, root.release());
    await world.advance(3000);
    expect(inner.held).toBe(false);
    const closing = outcome(client.close());
    await world.settle();
    expect(closing.state).toBe('fulfilled');
    expect(cluster.sent('close')).toEqual([]);
  });

  test('does not include a grant that was cancelled before acquire resolved', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    const controller = new AbortController();
    const acquiring = outcome(client.acquire('a', { lease: 3000, lockDelay: 5000, signal: controller.signal }));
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

  test('does not include a lock that was released before its session expired', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { lockDelay: 5000 }));
    await soon(world, lock.release());
    const lost = client.session;
    cluster.acknowledgesRenewals = false;
    await world.advance(16_000);
    expect(cluster.sent('close').map(([, session]) => session)).toEqual([lost]);
  });
});
