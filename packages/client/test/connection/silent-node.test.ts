import type { Connection, LockClient, Transport } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import { ScriptedCluster } from '../support/scripted-cluster.ts';
import { connected, connecting, outcome, soon } from '../support/setup.ts';
import { fixedRandom, World } from '../support/world.ts';

describe('a paused leader', () => {
  test('a client leaves a paused leader as soon as a follower reports a new one', async () => {
    const { world, cluster, client } = await connected();
    cluster.stop('fake://n1');
    const acquiring = outcome(client.acquire('a'));
    await world.advance(800);
    expect(acquiring.state).toBe('pending');
    cluster.elect('fake://n2');
    await world.advance(100);
    expect(acquiring.value?.held).toBe(true);
    expect(cluster.session.connection?.endpoint).toBe('fake://n2');
  });

  test('a client leaves a paused leader within about 0.6 s if a new one is elected quickly', async () => {
    const { world, cluster, client } = await connected();
    cluster.stop('fake://n1');
    const acquiring = outcome(client.acquire('a'));
    await world.advance(300);
    cluster.elect('fake://n3');
    await world.advance(310);
    expect(acquiring.value?.held).toBe(true);
  });

  test('a client that probes other nodes while the leader is paused resumes its session only once, at the new leader', async () => {
    const { world, cluster, client } = await connected();
    cluster.frames.length = 0;
    cluster.stop('fake://n1');
    void outcome(client.acquire('a'));
    await world.advance(800);
    for (const [, hello] of cluster.sent('hello')) expect(hello.sessions).toEqual([]);
    expect(cluster.sent('attach')).toEqual([]);
    cluster.elect('fake://n2');
    await world.advance(100);
    expect(cluster.sent('attach').map((message) => message[4])).toEqual([2]);
  });

  test('a client stays with a paused leader that resumes, and closes its connections to other nodes', async () => {
    const { world, cluster, client } = await connected();
    cluster.frames.length = 0;
    cluster.stop('fake://n1');
    const acquiring = outcome(client.acquire('a'));
    await world.advance(2000);
    expect(cluster.connections.size).toBeGreaterThan(1);
    cluster.resume('fake://n1');
    await world.settle();
    expect(acquiring.value?.held).toBe(true);
    expect(cluster.session).toMatchObject({ epoch: 1, connection: { endpoint: 'fake://n1' } });
    expect(cluster.connections.size).toBe(1);
    expect(cluster.sent('attach')).toEqual([]);
  });

  test('a client probes at most three times while the leader is paused, and disconnects after a sixth of the session TTL', async () => {
    const { world, cluster, client } = await connected();
    const dials = cluster.dials.length;
    const events: string[] = [];
    client.on('disconnected', ({ reason }) => events.push(reason));
    cluster.stop('fake://n1');
    void outcome(client.acquire('a'));
    await world.advance(2450);
    expect(cluster.dials.length - dials).toBeLessThanOrEqual(3);
    expect(cluster.dials.slice(dials)).not.toContain('fake://n1');
    expect(events).toEqual([]);
    await world.advance(100);
    expect(events).toEqual(['fake://n1 has not responded for 2500 ms']);
    await world.advance(10_000);
    cluster.elect('fake://n2');
    await world.advance(100);
    expect((await soon(world, client.acquire('b'))).held).toBe(true);
  });

  test('an idle client does not probe other nodes while the leader is paused', async () => {
    const { world, cluster } = await connected();
    const dials = cluster.dials.length;
    cluster.stop('fake://n1');
    await world.advance(4900);
    expect(cluster.dials.length).toBe(dials);
  });
});

describe('a client that was frozen beyond its TTL', () => {
  test.for([true, false])(
    'gets its next lock without a timeout (its connection was dropped: %s)',
    async (isDropped) => {
      const { world, cluster, client } = await connected({ endpoints: ['fake://n1'] });
      const before = cluster.session.connection;
      world.delayMs = 5;
      cluster.intercept = (connection) => isDropped && connection === before;
      world.clock.freeze(600_000);
      const acquiring = outcome(client.acquire('a'));
      await world.advance(100);
      expect(acquiring.value?.held).toBe(true);
      expect(cluster.session.connection === before).toBe(!isDropped);
      expect(cluster.connections.size).toBe(1);
    },
  );
});

describe('a node that was switched off', () => {
  test('connect() is not delayed by a powered-off node that a follower still reports as the leader', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    cluster.stop('fake://n1');
    const connect = outcome(connecting(world, cluster, { endpoints: ['fake://n2'] }));
    await world.advance(900);
    expect(cluster.dials).toEqual(['fake://n2', 'fake://n1']);
    cluster.elect('fake://n3');
    await world.advance(100);
    expect(connect.state).toBe('fulfilled');
    expect(cluster.session.connection?.endpoint).toBe('fake://n3');
  });

  test('a client that is only waiting for a lock detects a powered-off node within 20 s, even with a session TTL of an hour', async () => {
    const { world, cluster, client } = await connected({ sessionTtl: '1h' });
    const free = cluster.occupy('a');
    const waiting = outcome(client.acquire('a', { wait: '50m' }));
    await world.settle();
    cluster.stop('fake://n1');
    cluster.elect('fake://n2');
    free();
    await world.advance(20_000);
    expect(waiting.value?.held).toBe(true);
  });

  test('powered-off nodes delay connect() by at most 2 s, because other endpoints are dialed in parallel', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    cluster.elect('fake://n2');
    for (const endpoint of ['fake://n1', 'fake://n3']) cluster.stop(endpoint);
    const started = world.clock.nowMs();
    let tookMs = Number.POSITIVE_INFINITY;
    void connecting(world, cluster).then(() => {
      tookMs = world.clock.nowMs() - started;
    });
    await world.advance(3000);
    expect(tookMs).toBeLessThanOrEqual(2000);
    expect(cluster.dials.length).toBeLessThanOrEqual(4);
  });

  test('a client connects and reconnects over a network with 800 ms of latency each way', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    // This delay applies to opening the connection, and to each direction of the handshake.
    world.delayMs = 800;
    const connect = outcome(connecting(world, cluster));
    await world.advance(10_000);
    expect(connect.state).toBe('fulfilled');
    const acquiring = outcome(connect.value?.acquire('a') ?? Promise.reject(new Error('not connected')));
    cluster.breakConnections();
    await world.advance(8000);
    expect(acquiring.value?.held).toBe(true);
  });

  test('a client finishes a slow connection attempt instead of abandoning it for a parallel one', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    world.delayMs = 350;
    const connect = outcome(connecting(world, cluster, { endpoints: ['fake://n1'] }));
    await world.advance(2500);
    expect(connect.state).toBe('fulfilled');
    expect(cluster.session.connection?.endpoint).toBe('fake://n1');
  });
});

describe('a network with high latency', () => {
  test.each([
    [2000, 350],
    [3000, 600],
    [15_000, 1000],
  ])(
    'with a session TTL of %i ms, a latency of %i ms each way causes no extra connections and no lost lock',
    async (ttl, delayMs) => {
      const world = new World();
      const cluster = new ScriptedCluster(world);
      world.delayMs = delayMs;
      const connect = outcome(connecting(world, cluster, { sessionTtl: ttl }));
      await world.advance(8000);
      const dials = cluster.dials.length;
      const acquiring = outcome((connect.value as LockClient).acquire('a'));
      await world.advance(60_000);
      expect(acquiring.value?.held).toBe(true);
      expect(cluster.dials.length).toBe(dials);
    },
  );

  test('connect() succeeds with 1 s of latency each way, although TCP and the WebSocket upgrade take two extra round trips', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    world.delayMs = 1000;
    const transport: Transport = {
      open(endpoint, handler) {
        let connection: Connection | undefined;
        // The scripted cluster opens a connection in half a round trip, so add the remaining delay here.
        const cancel = world.clock.after(3000, () => {
          connection = cluster.transport.open(endpoint, handler);
        });
        return {
          send: (frame) => connection?.send(frame),
          close: () => (connection === undefined ? cancel() : connection.close()),
        };
      },
    };
    const connect = outcome(connecting(world, cluster, { transport }));
    await world.advance(10_000);
    expect(connect.state).toBe('fulfilled');
  });

  test('connect() fails with a hint if `sessionTtl` is too short for the network latency', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    world.delayMs = 1000;
    const connect = outcome(connecting(world, cluster, { sessionTtl: '2s' }));
    await world.advance(10_000);
    expect(connect.error).toMatchObject({
      code: 'LOCKD_NO_QUORUM',
      message: expect.stringMatching(/`sessionTtl` is too short/),
    });
  });
});

describe('a node that is cut off from the others', () => {
  test('a client leaves a partitioned node for one that has a leader', async () => {
    const { world, cluster, client } = await connected();
    cluster.believe('fake://n1', undefined);
    cluster.elect('fake://n2');
    const acquiring = outcome(client.acquire('a'));
    await world.advance(1000);
    expect(acquiring.state).toBe('pending');
    await world.advance(1000);
    expect(acquiring.value?.held).toBe(true);
    expect(cluster.session.connection?.endpoint).toBe('fake://n2');
  });

  test('a client leaves a partitioned node for another node behind the same load balancer', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    let behind = 'fake://n2';
    const transport: Transport = {
      open(endpoint, handler) {
        if (endpoint === 'fake://lb') return cluster.transport.open(behind, handler);
        world.post(() => handler.onClose('ECONNREFUSED'));
        return { send() {}, close() {} };
      },
    };
    const client = await connecting(world, cluster, { endpoints: ['fake://lb'], transport });
    const lock = await soon(world, client.acquire('a'));
    behind = 'fake://n3';
    cluster.believe('fake://n2', undefined);
    const acquiring = outcome(client.acquire('b'));
    await world.advance(10_000);
    expect([lock.held, acquiring.value?.held]).toEqual([true, true]);
    expect(cluster.session.connection?.endpoint).toBe('fake://n3');
  });

  test('a client keeps its connection while no node has a leader, and limits how often it probes other nodes', async () => {
    const { world, cluster } = await connected();
    cluster.elect(undefined);
    const dials = cluster.dials.length;
    await world.advance(12_000);
    expect(cluster.dials.length - dials).toBeLessThan(10);
    expect(cluster.connections.size).toBeLessThanOrEqual(2);
  });

  test('a closed probe connection is not reused when the main connection breaks', async () => {
    const { world, cluster } = await connected();
    cluster.kill('fake://n3');
    cluster.elect(undefined);
    // After this time, the client has a standby connection to n2, and n3 has refused a connection.
    await world.advance(5000);
    const endpoints = (): string[] => [...cluster.connections].map(({ endpoint }) => endpoint).sort();
    expect(endpoints()).toEqual(['fake://n1', 'fake://n2']);
    // n1 and n2 both report the unreachable n3 as the leader. The client stays on n1, which forwards its requests, and
    // closes its standby connection to n2.
    const [link, lookout] = [...cluster.connections];
    for (const connection of [link, lookout]) connection?.push(['leader', { name: 'n3', client: 'fake://n3' }]);
    // The connection breaks before n1 sends anything else.
    world.post(() => link?.break());
    const dials = cluster.dials.length;
    await world.settle();
    // The client must dial a new connection at once. It cannot reuse the standby connection to n2, which it has already
    // begun to close.
    expect(cluster.dials.length).toBe(dials + 1);
    await world.advance(1000);
    expect(endpoints()).toEqual(['fake://n2']);
  });

  test("a client ignores another node's report of a stale leader if its own node responds again", async () => {
    const { world, cluster, client } = await connected();
    cluster.elect('fake://n2');
    await world.advance(100);
    cluster.believe('fake://n1', 'fake://n1');
    cluster.believe('fake://n3', 'fake://n1');
    cluster.stop('fake://n2');
    void outcome(client.acquire('a'));
    world.delayMs = 100;
    await world.advance(650);
    cluster.resume('fake://n2');
    await world.advance(1000);
    expect(cluster.session).toMatchObject({ epoch: 2, connection: { endpoint: 'fake://n2' } });
  });
});

describe('under random faults', () => {
  test.each(Array.from({ length: 40 }, (_, index) => index + 1))(
    "under random faults, a client's session epochs increase, its connections stay bounded, and it finds the leader (seed %i)",
    { tags: 'thorough' },
    async (seed) => {
      const random = fixedRandom(seed * 7919);
      const { world, cluster, client } = await connected();
      const pick = <Value>(from: readonly Value[]): Value => from[Math.floor(random.next() * from.length)] as Value;
      // One delay for the whole run, or frames would be reordered.
      world.delayMs = pick([0, 0, 5, 200]);
      let most = 0;
      for (let step = 0; step < 40; step++) {
        const endpoint = pick(cluster.endpoints);
        const action = pick(['stop', 'resume', 'resume', 'elect', 'break', 'belief', 'acquire', 'acquire']);
        if (action === 'stop') cluster.stop(endpoint);
        else if (action === 'resume') cluster.resume(endpoint);
        else if (action === 'elect') cluster.elect(pick([endpoint, endpoint, undefined]));
        else if (action === 'break') cluster.breakConnections();
        else if (action === 'belief') cluster.believe(endpoint, pick([undefined, ...cluster.endpoints]));
        else void outcome(client.tryLock(`k${step}`));
        await world.advance(pick([0, 50, 400, 1500]));
        most = Math.max(most, cluster.connections.size);
      }
      const epochs = new Map<number, number>();
      for (const [id, epoch] of cluster.attachesAsked) {
        expect(epoch).toBeGreaterThan(epochs.get(id) ?? 1);
        epochs.set(id, epoch);
      }
      // The main connection, a probe, two dials, and connections that are still closing.
      expect(most).toBeLessThanOrEqual(6);
      cluster.views.clear();
      for (const endpoint of cluster.endpoints) cluster.resume(endpoint);
      cluster.elect('fake://n2');
      await world.advance(10_000);
      const last = outcome(client.acquire('last'));
      await world.advance(1000);
      expect(last.value?.held).toBe(true);
      expect(cluster.session.connection?.endpoint).toBe('fake://n2');
      expect(cluster.connections.size).toBe(1);
    },
  );
});
