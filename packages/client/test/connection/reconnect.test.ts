import type { Transport } from '@lockd/client';
import { SESSION_ENDING } from '@lockd/client/protocol';
import { describe, expect, test } from 'vitest';
import { ScriptedCluster } from '../support/scripted-cluster.ts';
import { connected, connecting, outcome, soon } from '../support/setup.ts';
import { World } from '../support/world.ts';

describe('finding the leader', () => {
  test("a client's first frame contains only the `hello` handshake, which asks for the leader", async () => {
    const { cluster } = await connected();
    expect(cluster.frames[0]?.messages).toHaveLength(1);
    expect(cluster.sent('hello')[0]?.[1]).toMatchObject({
      version: 1,
      sessions: [],
      onlyLeader: true,
      clusterId: null,
    });
  });

  test('a client that reaches a follower opens its session at the leader, and keeps only that connection', async () => {
    const { cluster } = await connected();
    expect(cluster.session.connection?.endpoint).toBe(cluster.leader);
    expect(cluster.connections.size).toBe(1);
  });

  test('a client that cannot reach the leader sends its requests through a follower', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    cluster.elect('fake://n1');
    cluster.unreachable.add('fake://n1');
    const client = await connecting(world, cluster, { endpoints: ['fake://n2'] });
    expect(cluster.dials).toEqual(['fake://n2', 'fake://n1']);
    expect(cluster.session.connection?.endpoint).toBe('fake://n2');
    const lock = client.acquire('a');
    await world.settle();
    expect((await lock).held).toBe(true);
  });

  test('a transport can supply default endpoints and credentials, and options override them', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    const { transport } = cluster;
    const defaults = { endpoints: ['fake://n2'], credentials: 'its own' };
    const withDefaults: Transport = { defaults, open: (endpoint, handler) => transport.open(endpoint, handler) };
    await connecting(world, cluster, { endpoints: undefined, transport: withDefaults });
    await connecting(world, cluster, { endpoints: ['fake://n3'], transport: withDefaults, credentials: 'given' });
    // Each client is then redirected to the leader.
    expect(cluster.dials).toEqual(['fake://n2', cluster.leader, 'fake://n3', cluster.leader]);
    const shown = cluster.sent('hello').map(([, { credentials }]) => credentials);
    expect(shown).toEqual(['its own', 'its own', 'given', 'given']);
  });

  test("a client sends its requests through a follower if the leader's address is unknown", async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    cluster.hidesAddresses = true;
    await connecting(world, cluster, { endpoints: ['fake://n3'] });
    expect(cluster.dials).toEqual(['fake://n3']);
    expect(cluster.session.connection?.endpoint).toBe('fake://n3');
  });

  test('a client with only wss:// endpoints never dials a ws:// leader, and uses the follower instead', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world, ['wss://proxy', 'ws://inside', 'ws://other']);
    cluster.elect('ws://inside');
    const client = await connecting(world, cluster, { endpoints: ['wss://proxy'], credentials: 'secret' });
    expect((await soon(world, client.acquire('a'))).held).toBe(true);
    cluster.elect('ws://other');
    await world.advance(70_000);
    // The client must not dial a ws:// address even after it has lost its only wss:// endpoint.
    cluster.kill('wss://proxy');
    await world.advance(5000);
    expect(new Set(cluster.dials)).toEqual(new Set(['wss://proxy']));
  });

  test('after a leader change, the client closes its old connection cleanly, and resumes its session at the new leader', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const old = cluster.session.connection;
    cluster.elect('fake://n2');
    await world.advance(100);
    expect(cluster.session.connection?.endpoint).toBe('fake://n2');
    expect(old?.saidGoodbye).toBe(true);
    expect(cluster.session.epoch).toBe(2);
    expect(lock.held).toBe(true);
    await soon(world, lock.release());
  });

  test('for 100 ms after an election, the client sends requests through its old node before it dials the new leader', async () => {
    const { world, cluster, client } = await connected();
    const dials = cluster.dials.length;
    cluster.elect('fake://n2');
    await world.advance(99);
    expect((await soon(world, client.acquire('a'))).held).toBe(true);
    expect(cluster.dials).toHaveLength(dials);
    await world.advance(1);
    expect(cluster.session.connection?.endpoint).toBe('fake://n2');
  });

  test('the client keeps its connection if the new leader is unreachable', async () => {
    const { world, cluster, client } = await connected();
    cluster.unreachable.add('fake://n2');
    cluster.elect('fake://n2');
    await world.advance(100);
    const lock = await soon(world, client.acquire('a'));
    expect(lock.held).toBe(true);
    expect(cluster.session.epoch).toBe(1);
  });

  test('the client moves to a previously unreachable node as soon as that is elected again', async () => {
    const { world, cluster } = await connected();
    cluster.unreachable.add('fake://n2');
    cluster.elect('fake://n2');
    await world.advance(100);
    cluster.elect('fake://n1');
    await world.advance(100);
    cluster.unreachable.clear();
    cluster.elect('fake://n2');
    await world.advance(100);
    expect(cluster.session.connection?.endpoint).toBe('fake://n2');
  });

  test('the client reconnects at once to another node when its node announces a shutdown', async () => {
    const { world, cluster } = await connected();
    const dials = cluster.dials.length;
    cluster.elect('fake://n2');
    cluster.session.connection?.push(['goodbye', 'stopping']);
    await world.settle();
    expect(cluster.dials.length).toBeGreaterThan(dials);
    expect(cluster.session.connection?.endpoint).not.toBe('fake://n1');
  });

  test('the client reconnects without delay after a broken connection, and backs off on later attempts', async () => {
    const { world, cluster } = await connected();
    const dials = cluster.dials.length;
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    await world.settle();
    expect(cluster.dials.length).toBe(dials + 1);
    await world.advance(10_000);
    const attempts = cluster.dials.length - dials;
    expect(attempts).toBeGreaterThan(5);
    // The backoff grows to between 1 and 2 s, which bounds the attempts in 10 s.
    expect(attempts).toBeLessThan(20);
  });

  test('the client backs off if nodes close each connection right after the session is resumed', async () => {
    const { world, cluster } = await connected();
    const dials = cluster.dials.length;
    cluster.intercept = (connection, [type]) => {
      if (type === 'hello') world.clock.after(5, () => connection.break('closing'));
      return false;
    };
    cluster.breakConnections();
    await world.advance(10_000);
    const attempts = cluster.dials.length - dials;
    expect(cluster.session.epoch).toBeGreaterThan(5);
    expect(attempts).toBeLessThan(40);
    cluster.intercept = undefined;
    await world.advance(3000);
    expect(cluster.session.connection?.isOpen).toBe(true);
  });

  test('the client fails over to members that it has discovered', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    await connecting(world, cluster, { endpoints: ['fake://n1'] });
    cluster.kill('fake://n1');
    cluster.elect('fake://n3');
    await world.advance(1000);
    expect(cluster.session.connection?.endpoint).toBe('fake://n3');
  });

  test.each([
    ['lists no members', []],
    ['has left the cluster', ['fake://n1']],
  ])(
    'the client keeps the member addresses that it has discovered after it contacts another node (one that %s)',
    async (_, members) => {
      const world = new World();
      const cluster = new ScriptedCluster(world);
      cluster.elect('fake://n2');
      const client = await connecting(world, cluster, { endpoints: ['fake://n1'] });
      cluster.believe('fake://n1', undefined, members);
      cluster.kill('fake://n3');
      cluster.breakConnections();
      const acquiring = outcome(client.acquire('a'));
      await world.advance(5000);
      expect(acquiring.value?.held).toBe(true);
      expect(cluster.session.connection?.endpoint).toBe('fake://n2');
    },
  );

  test('the client skips a node that accepts connections but never responds', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    cluster.elect('fake://n2');
    cluster.intercept = (connection) => connection.endpoint !== 'fake://n2';
    const connect = connecting(world, cluster);
    await world.advance(5000);
    await connect;
    expect(cluster.session.connection?.endpoint).toBe('fake://n2');
  });

  test('connect fails with the connection error if no node is reachable', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    const connect = outcome(connecting(world, cluster, { connectTimeout: '3s' }));
    await world.advance(2900);
    expect(connect.state).toBe('pending');
    await world.advance(200);
    expect(connect.error).toMatchObject({ code: 'LOCKD_NO_QUORUM', retryable: true });
    expect(String(connect.error)).toMatch(/ECONNREFUSED/);
    expect(world.clock.timers.size).toBe(0);
  });

  test('a disconnected client keeps the process alive only while a call is pending', async () => {
    const { world, cluster, client } = await connected();
    const keepsAlive = (): boolean => [...world.clock.timers].some((timer) => timer.keepsAlive);
    await world.advance(3000);
    expect(keepsAlive()).toBe(false);
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    await world.advance(1000);
    expect(keepsAlive()).toBe(false);
    const acquiring = outcome(client.acquire('a', { wait: '3s' }));
    expect(keepsAlive()).toBe(true);
    await world.advance(3100);
    expect(acquiring.state).toBe('rejected');
    await world.advance(3000);
    expect(keepsAlive()).toBe(false);
  });

  test('during an outage, a pending release() or extend() keeps the process alive, but the cancellation of an aborted acquire does not', async () => {
    const { world, cluster, client } = await connected();
    const keepsAlive = (): boolean => [...world.clock.timers].some((timer) => timer.keepsAlive);
    const lock = await soon(world, client.acquire('a'));
    const leased = await soon(world, client.acquire('b', { lease: '1m' }));
    const free = cluster.occupy('c');
    const controller = new AbortController();
    void outcome(client.acquire('c', { wait: '1h', maxHold: '4s', signal: controller.signal }));
    await world.advance(1000);
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    controller.abort();
    free();
    await world.advance(5000);
    // A cancel is pending, but no caller awaits it.
    expect(keepsAlive()).toBe(false);
    const releasing = outcome(lock.release());
    expect(keepsAlive()).toBe(true);
    const extending = outcome(leased.extend('1m'));
    await world.advance(15_000);
    expect(releasing.error).toMatchObject({ code: 'LOCKD_SESSION_EXPIRED', outcome: 'unknown' });
    expect(extending.state).toBe('rejected');
    await world.advance(3000);
    expect(keepsAlive()).toBe(false);
  });

  test('a disconnected client keeps the process alive for a held lock whose signal was read, until that signal aborts', async () => {
    const { world, cluster, client } = await connected();
    const keepsAlive = (): boolean => [...world.clock.timers].some((timer) => timer.keepsAlive);
    const [first, second] = [await soon(world, client.acquire('a')), await soon(world, client.acquire('b'))];
    const { signal } = first;
    await world.advance(1000);
    expect(keepsAlive()).toBe(false);
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    await world.advance(1000);
    expect(keepsAlive()).toBe(true);
    for (const endpoint of cluster.endpoints) cluster.start(endpoint);
    cluster.elect('fake://n2');
    await world.advance(5000);
    await soon(world, first.release());
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    await world.advance(1000);
    expect([signal.aborted, keepsAlive()]).toEqual([false, false]);
    const late = second.signal;
    expect(keepsAlive()).toBe(true);
    await world.advance(15_000);
    expect(late.aborted).toBe(true);
    await world.advance(3000);
    expect(keepsAlive()).toBe(false);
  });

  test('connect fails as soon as every node has rejected the credentials', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    cluster.intercept = (connection, message) => {
      if (message[0] === 'hello')
        connection.push(['error', 0, 0, 'LOCKD_UNAUTHORIZED', 'not right', 'not-applied', false, null]);
      return true;
    };
    const connect = outcome(connecting(world, cluster));
    await world.advance(200);
    expect(connect.error).toMatchObject({ code: 'LOCKD_UNAUTHORIZED', retryable: false });
    expect(new Set(cluster.dials)).toEqual(new Set(cluster.endpoints));
  });

  test('during a rolling change of credentials, a new client finds the node that accepts its token', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    const [changed] = cluster.endpoints.slice(-1);
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'hello' || connection.endpoint === changed) return false;
      connection.push(['error', 0, 0, 'LOCKD_UNAUTHORIZED', 'not right', 'not-applied', false, null]);
      return true;
    };
    const connect = outcome(connecting(world, cluster));
    await world.advance(1000);
    expect(connect.state).toBe('fulfilled');
    expect(cluster.session.connection?.endpoint).toBe(changed);
  });

  test('the client sends its cluster ID in the handshake when it reconnects', async () => {
    const { world, cluster } = await connected();
    cluster.frames.length = 0;
    cluster.breakConnections();
    await world.settle();
    expect(cluster.sent('hello')[0]?.[1].clusterId).toBe('fake');
  });

  test.each([
    ['before its cluster was bootstrapped', false],
    ['after the bootstrap', true],
  ])(
    'a client refuses a wiped and re-bootstrapped cluster, whose fencing tokens restart (the client first connected %s)',
    async (_, isFounded) => {
      const world = new World();
      const cluster = new ScriptedCluster(world);
      if (!isFounded) cluster.wipe('fake');
      const client = await connecting(world, cluster);
      cluster.wipe('another');
      const acquiring = outcome(client.acquire('a', { wait: '2s' }));
      await world.advance(2000);
      expect(acquiring.error).toMatchObject({ message: expect.stringMatching(/another cluster/) });
      expect(cluster.grants).toEqual([]);
    },
  );

  test('the timeout error of an acquire includes the reason why the client cannot connect', async () => {
    const { world, cluster, client } = await connected();
    cluster.intercept = (connection, message) => {
      if (message[0] === 'hello')
        connection.push(['error', 0, 0, 'LOCKD_PROTOCOL', 'this is cluster b, not a', 'not-applied', false, null]);
      return true;
    };
    cluster.breakConnections();
    const acquiring = outcome(client.acquire('a', { wait: '2s' }));
    await world.advance(2000);
    expect(acquiring.error).toMatchObject({
      code: 'LOCKD_WAIT_TIMEOUT',
      message: expect.stringMatching(/not granted within 2000 ms \(`wait`\): .*this is cluster b, not a/),
    });
  });
});

describe('behind a load balancer, with unreachable advertised addresses', () => {
  async function balanced() {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    const dials: string[] = [];
    const at = { behind: 'fake://n2' };
    const transport: Transport = {
      open(endpoint, handler) {
        dials.push(endpoint);
        return endpoint === 'fake://lb' ? cluster.transport.open(at.behind, handler) : { send() {}, close() {} };
      },
    };
    const connect = connecting(world, cluster, { endpoints: ['fake://lb'], transport });
    await world.advance(1000);
    return { world, cluster, client: await connect, dials, at };
  }

  test('behind a load balancer, a client reconnects within 4.5 s even after minutes of failed dials to the advertised leader', async () => {
    const { world, cluster, client, dials, at } = await balanced();
    await world.advance(300_000);
    // Break the connection while a dial is in progress.
    for (const before = dials.length; dials.length === before;) await world.advance(1000);
    at.behind = 'fake://n3';
    cluster.breakConnections();
    const acquiring = outcome(client.acquire('a'));
    await world.advance(4500);
    expect(acquiring.value?.held).toBe(true);
  });

  test('behind a load balancer, later reconnects do not wait again for advertised addresses that are unreachable', async () => {
    const { world, cluster, client } = await balanced();
    for (let round = 0; round < 4; round++) {
      cluster.breakConnections();
      const acquiring = outcome(client.acquire(`a${round}`));
      await world.advance(round === 0 ? 4500 : 1000);
      expect(acquiring.value?.held).toBe(true);
      await world.advance(12_000);
    }
  });
});

describe('after a broken connection', () => {
  test('after a reconnect, an unanswered acquire is resent unchanged, and takes effect once', async () => {
    const { world, cluster, client } = await connected();
    cluster.isMute = true;
    const acquiring = outcome(client.acquire('a'));
    await world.settle();
    expect(cluster.holder('a')).toBeDefined();
    cluster.isMute = false;
    cluster.frames.length = 0;
    cluster.breakConnections();
    await world.settle();
    expect(cluster.sent('acquire')).toEqual([['acquire', cluster.session.id, 1, 0, 'a', 30_000, null, null]]);
    expect(cluster.grants).toHaveLength(1);
    expect(acquiring.value?.token).toBe(cluster.grants[0]);
  });

  test('each reconnect handshake resumes the session with the next epoch number', async () => {
    const { world, cluster } = await connected();
    const { id } = cluster.session;
    const nonce = cluster.sent('open')[0]?.[2];
    cluster.frames.length = 0;
    cluster.breakConnections();
    await world.settle();
    const hellos = cluster.sent('hello').map(([, hello]) => hello.sessions?.[0]);
    for (const [index, session] of hellos.entries()) expect(session).toEqual([id, nonce, index + 2]);
    expect(cluster.session.epoch).toBe(hellos.length + 1);
  });

  test('after a reconnect, the client sends no acquire before its session is resumed', async () => {
    const { world, cluster, client } = await connected();
    cluster.breakConnections();
    cluster.frames.length = 0;
    const acquiring = client.acquire('a');
    await world.settle();
    await acquiring;
    const kinds = cluster.frames.flatMap((frame) => frame.messages.map((message) => message[0]));
    expect(kinds.indexOf('acquire')).toBeGreaterThan(kinds.lastIndexOf('hello'));
  });

  test('after a reconnect, unanswered operations are resent in order, before new ones', async () => {
    const { world, cluster, client } = await connected();
    cluster.isDeaf = true;
    for (let index = 0; index < 5; index++) void outcome(client.acquire(`k${index}`));
    await world.settle();
    cluster.isDeaf = false;
    cluster.frames.length = 0;
    cluster.breakConnections();
    const late = client.acquire('late');
    await world.settle();
    await late;
    expect(cluster.sent('acquire').map((message) => [message[2], message[4]])).toEqual([
      [1, 'k0'],
      [2, 'k1'],
      [3, 'k2'],
      [4, 'k3'],
      [5, 'k4'],
      [6, 'late'],
    ]);
  });

  test('after a reconnect, a waiting acquire() resolves if its lock was granted but the server’s notification was lost', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a'));
    await world.settle();
    cluster.isMute = true;
    free();
    await world.settle();
    expect(acquiring.state).toBe('pending');
    cluster.isMute = false;
    cluster.frames.length = 0;
    cluster.breakConnections();
    await world.settle();
    expect(cluster.sent('ask').map((message) => message[2])).toEqual([[1]]);
    expect(acquiring.value?.held).toBe(true);
    expect(cluster.sent('acquire')).toHaveLength(0);
  });

  test('after a reconnect, the client checks its 5,000 locks in growing rounds, so that a new acquire need not wait for all', async () => {
    const { world, cluster, client } = await connected();
    const names = Array.from({ length: 5000 }, (_, i) => `k${i}`);
    const acquired = Promise.all(names.map((name) => client.acquire(name)));
    await world.settle();
    const locks = await acquired;
    cluster.frames.length = 0;
    cluster.breakConnections();
    const acquiring = outcome(client.acquire('behind'));
    await world.settle();
    const rounds = cluster.frames.map(({ messages }) =>
      messages.flatMap((message) => (message[0] === 'ask' ? message[2].length : [])),
    );
    // No renewal counts until the last round, so their number must not grow in proportion to the locks.
    expect(rounds.filter((round) => round.length > 0)).toEqual([
      [64],
      [128],
      [256],
      [512],
      [1000, 24],
      [1000, 1000, 48],
      [968],
    ]);
    const first = cluster.frames.find(({ messages }) => messages.some((message) => message[0] === 'ask'));
    expect(first?.messages.some((message) => message[0] === 'acquire')).toBe(true);
    expect(acquiring.value?.held).toBe(true);
    expect(locks.every((lock) => lock.held)).toBe(true);
  });

  test('after a reconnect, the client checks the state of its waiting acquires before that of its held locks', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('busy');
    const [before, waiting, after] = ['before', 'busy', 'after'].map((name) => outcome(client.acquire(name)));
    await world.settle();
    cluster.frames.length = 0;
    cluster.breakConnections();
    await world.settle();
    expect(cluster.sent('ask').map((message) => message[2])).toEqual([[2, 1, 3]]);
    expect([before, waiting, after].map((acquiring) => acquiring?.state)).toEqual([
      'fulfilled',
      'pending',
      'fulfilled',
    ]);
  });

  test('after a reconnect, the client discovers that its lock was force-released while the notification was lost', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    cluster.isMute = true;
    cluster.take('a', 'forced');
    await world.settle();
    expect(lock.held).toBe(true);
    cluster.isMute = false;
    cluster.breakConnections();
    await world.settle();
    expect(lock.held).toBe(false);
    expect(lock.signal.reason).toMatchObject({ code: 'LOCKD_LOST' });
  });

  test('after a reconnect, an unanswered release is resent, and resolves', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    cluster.isMute = true;
    const releasing = outcome(lock.release());
    await world.settle();
    cluster.isMute = false;
    cluster.breakConnections();
    await world.settle();
    expect(releasing.state).toBe('fulfilled');
    expect(cluster.holder('a')).toBeUndefined();
  });

  test('after a reconnect, unanswered reads are resent', async () => {
    const { world, cluster, client } = await connected();
    cluster.isMute = true;
    const reading = outcome(client.inspect('a'));
    await world.settle();
    cluster.isMute = false;
    cluster.breakConnections();
    await world.settle();
    expect(reading.value).toMatchObject({ name: 'a', holders: [] });
  });

  test('the client closes a connection that does not respond, and uses another node', async () => {
    const { world, cluster, client } = await connected();
    cluster.isDeaf = true;
    const acquiring = outcome(client.acquire('a'));
    await world.advance(2000);
    expect(acquiring.state).toBe('pending');
    const stuck = cluster.session.connection;
    cluster.isDeaf = false;
    cluster.elect('fake://n2');
    await world.advance(1500);
    expect(stuck?.isOpen).toBe(false);
    expect(acquiring.value?.held).toBe(true);
  });

  test('a `reattach` message makes the client resend unanswered operations on the same connection', async () => {
    const { world, cluster, client } = await connected();
    cluster.intercept = (_connection, message) => message[0] === 'acquire';
    const acquiring = outcome(client.acquire('a'));
    await world.settle();
    cluster.intercept = undefined;
    const connection = cluster.session.connection;
    connection?.push(['reattach', cluster.session.id]);
    await world.settle();
    expect(acquiring.value?.held).toBe(true);
    expect(cluster.session.connection).toBe(connection);
    expect(cluster.session.epoch).toBe(2);
  });

  test('an operation that was lost on a healthy connection is resent after a few seconds', async () => {
    const { world, cluster, client } = await connected();
    cluster.intercept = (_connection, message) => message[0] === 'acquire';
    const acquiring = outcome(client.acquire('a'));
    await world.settle();
    cluster.intercept = undefined;
    // Other requests keep getting responses, so the connection looks healthy.
    for (let second = 0; second < 7; second++) {
      void outcome(client.inspect('x'));
      await world.advance(1000);
    }
    expect(acquiring.value?.held).toBe(true);
  });

  test("if the server rejects a session's epoch as too low, the client retries with higher ones until it is resumed", async () => {
    const { world, cluster, client } = await connected();
    cluster.attachElsewhere(5);
    cluster.breakConnections();
    await world.advance(5000);
    expect(cluster.session.epoch).toBeGreaterThan(5);
    expect((await soon(world, client.acquire('a'))).held).toBe(true);
  });

  test('an unanswered request to open a session is resent with the same secret, and opens only one session', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    cluster.isMute = true;
    const connect = outcome(connecting(world, cluster));
    await world.settle();
    expect(cluster.sessions.size).toBe(1);
    cluster.isMute = false;
    cluster.breakConnections();
    await world.settle();
    await world.settle();
    expect(connect.state).toBe('fulfilled');
    expect(cluster.sessions.size).toBe(1);
    expect(new Set(cluster.sent('open').map((message) => message[2])).size).toBe(1);
    expect(new Set(cluster.sent('open').map((message) => message[4])).size).toBe(1);
  });
});

describe("with onDisconnect: 'release'", () => {
  test("with onDisconnect: 'release', a session that was opened without a response is not reused on the next connection", async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    cluster.isMute = true;
    const connect = connecting(world, cluster, { endpoints: ['fake://n1', 'fake://n2'], onDisconnect: 'release' });
    await world.settle();
    expect(cluster.sessions.size).toBe(1);
    cluster.isMute = false;
    // The node is paused, and detects the closed connection only later.
    const endpoint = cluster.session.connection?.endpoint as string;
    cluster.stop(endpoint);
    cluster.elect('fake://n3');
    await world.advance(5000);
    const client = await connect;
    const lock = await soon(world, client.acquire('a'));
    cluster.resume(endpoint);
    await world.settle();
    expect(lock.held).toBe(true);
  });

  async function bound() {
    const scene = await connected({ onDisconnect: 'release' });
    const lock = await soon(scene.world, scene.client.acquire('a'));
    return { ...scene, lock, signal: lock.signal };
  }

  test("with onDisconnect: 'release', all locks are lost with the connection, and the client continues with a new session", async () => {
    const { world, cluster, client, lock, signal } = await bound();
    const first = cluster.session.id;
    cluster.breakConnections();
    expect(signal.reason).toMatchObject({ code: 'LOCKD_LOST', reason: 'session-ended' });
    expect(lock.held).toBe(false);
    await soon(world, client.acquire('a'));
    expect(client.session).not.toBe(first);
    expect(cluster.attachesAsked).toEqual([]);
  });

  test("with onDisconnect: 'release', the client stays on the old leader after an election until it holds no locks", async () => {
    const { world, cluster, lock } = await bound();
    cluster.elect('fake://n2');
    await world.advance(20_000);
    expect(lock.held).toBe(true);
    await soon(world, lock.release());
    await world.advance(60_000);
    expect(cluster.session.connection?.endpoint).toBe('fake://n2');
  });

  test("with onDisconnect: 'release', a client whose session an operator ends keeps its connection until its locks are released", async () => {
    const { world, cluster, lock } = await bound();
    const { connection, id } = cluster.session;
    connection?.push(['session-ended', id, SESSION_ENDING]);
    await world.settle();
    cluster.elect('fake://n2');
    await world.advance(3000);
    expect([lock.held, cluster.session.connection?.endpoint]).toEqual([false, 'fake://n1']);
    expect(cluster.holder('a')?.session).toBe(id);
    await lock.release().catch(() => {});
    await world.advance(60_000);
    expect(cluster.session.connection?.endpoint).toBe('fake://n2');
  });

  test("with onDisconnect: 'release', locks survive if the leader pauses, is replaced, and resumes", async () => {
    const { world, cluster, client, lock } = await bound();
    cluster.stop('fake://n1');
    const reading = outcome(client.inspect('a'));
    await world.advance(700);
    cluster.elect('fake://n2');
    await world.advance(2300);
    cluster.resume('fake://n1');
    await world.advance(20_000);
    expect([reading.state, lock.held]).toEqual(['fulfilled', true]);
  });

  test.each([
    ['stops responding', (cluster: ScriptedCluster) => cluster.stop('fake://n1')],
    ['is cut off from the others', (cluster: ScriptedCluster) => cluster.believe('fake://n1', undefined)],
  ])(
    "with onDisconnect: 'release', the client leaves a failing node (one that %s) before the session expires",
    async (_, fail) => {
      const { world, cluster, lock, signal } = await bound();
      fail(cluster);
      cluster.elect('fake://n2');
      await world.advance(4900);
      expect(lock.held).toBe(true);
      await world.advance(5500);
      expect(signal.aborted).toBe(true);
      expect(cluster.session.connection?.endpoint).toBe('fake://n2');
    },
  );

  test("with onDisconnect: 'release', the client stays on a follower until it holds no locks, even if the leader becomes reachable", async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    cluster.unreachable.add('fake://n1');
    const client = await connecting(world, cluster, { endpoints: ['fake://n2'], onDisconnect: 'release' });
    const lock = await soon(world, client.acquire('a'));
    cluster.unreachable.clear();
    await world.advance(20_000);
    expect(lock.held).toBe(true);
    await soon(world, lock.release());
    await world.advance(60_000);
    expect(cluster.session.connection?.endpoint).toBe('fake://n1');
  });

  test("with onDisconnect: 'release', the client gives up its session if the server asks it to reattach that session", async () => {
    const { world, cluster, client, signal } = await bound();
    cluster.session.connection?.push(['reattach', cluster.session.id]);
    await world.settle();
    expect(signal.aborted).toBe(true);
    await soon(world, client.acquire('a'));
    expect(cluster.attachesAsked).toEqual([]);
  });

  test.each(['lost', 'disconnected'] as const)(
    'no connection stays open if a listener of the event `%s` calls close() while the client switches to a new leader',
    async (event) => {
      const { world, cluster, client } = await connected({ onDisconnect: 'release' });
      client.on(event, () => void client.close());
      cluster.elect('fake://n2');
      await world.advance(100);
      expect(cluster.connections.size).toBe(0);
    },
  );

  test("with onDisconnect: 'release', a pending close() resolves when the connection closes", async () => {
    const { world, cluster, client } = await bound();
    cluster.isMute = true;
    const closing = outcome(client.close());
    cluster.breakConnections();
    await world.settle();
    expect(closing.state).toBe('fulfilled');
  });
});

test('the client reconnects and opens a session again if the server rejects the log index in its first request as too old', async () => {
  const { world, cluster, client } = await connected();
  const first = cluster.session.id;
  // Simulate that many sessions were opened since the client connected, so that the server rejects the log index in its
  // `open` as too old.
  cluster.occupy('x');
  const watermark = cluster.lastIndex;
  cluster.intercept = (connection, message) => {
    if (message[0] !== 'open' || message[4] >= watermark) return false;
    connection.push([
      'error',
      0,
      message[1],
      'LOCKD_SESSION_EXPIRED',
      'this open is too old',
      'not-applied',
      false,
      null,
    ]);
    return true;
  };
  cluster.endSession(first, true);
  await world.advance(5000);
  const acquiring = outcome(client.acquire('a'));
  await world.settle();
  expect(acquiring.value?.held).toBe(true);
});
