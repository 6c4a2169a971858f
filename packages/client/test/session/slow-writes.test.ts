import type { ConnectOptions } from '@lockd/client';
import type { ServerMessage } from '@lockd/client/protocol';
import { describe, expect, test, vi } from 'vitest';
import { ScriptedCluster } from '../support/scripted-cluster.ts';
import { connected, connecting, outcome, soon } from '../support/setup.ts';
import { World } from '../support/world.ts';

/** A client that holds a lock, with the events and warnings from then on. */
async function holding(options: Partial<ConnectOptions> = {}) {
  const scene = await connected(options);
  const lock = await soon(scene.world, scene.client.acquire('held'));
  const events: string[] = [];
  for (const event of ['disconnected', 'suspect', 'lost'] as const) scene.client.on(event, () => events.push(event));
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  scene.cluster.dials.length = 0;
  return { ...scene, lock, events, emitWarning };
}

describe('while the leader waits for a log write', () => {
  test.for([{}, { sessionTtl: '2s' }, { sessionTtl: '1h' }, { onDisconnect: 'release' }] as const)(
    'a client with the options %j keeps its connection and its locks, and sends each operation once',
    async (options) => {
      const { world, cluster, client, lock, events } = await holding(options);
      cluster.stallWrites();
      const acquiring = outcome(client.acquire('a', { wait: '5m', timeout: '5m' }));
      await world.advance(100_000);
      expect([lock.held, acquiring.state]).toEqual([true, 'pending']);
      cluster.resumeWrites();
      await world.settle();
      expect(acquiring.value?.held).toBe(true);
      expect([events, cluster.dials, cluster.attachesAsked]).toEqual([[], [], []]);
      expect(cluster.sent('acquire')).toHaveLength(2);
    },
  );

  test('a client whose reads keep the connection busy does not attach again', async () => {
    const { world, cluster, client } = await holding({ sessionTtl: '1h' });
    cluster.stallWrites();
    void outcome(client.acquire('a'));
    for (let read = 0; read < 70; read++) {
      void outcome(client.inspect('x'));
      await world.advance(100);
    }
    expect(cluster.attachesAsked).toEqual([]);
  });

  test('each stall causes one warning, and a timeout names the same causes', async () => {
    const { world, cluster, client, emitWarning } = await holding();
    const causes = expect.stringMatching(/waiting for a log write.* disk .* thread pool/);
    for (const count of [1, 2]) {
      cluster.stallWrites();
      const trying = outcome(client.tryLock('a'));
      await world.advance(4000);
      expect(emitWarning).toHaveBeenCalledTimes(count - 1);
      await world.advance(40_000);
      expect(emitWarning).toHaveBeenCalledTimes(count);
      expect(trying.error).toMatchObject({ message: causes });
      cluster.resumeWrites();
      await world.settle();
      expect(cluster.holder('a')).toBeUndefined();
    }
    expect(emitWarning).toHaveBeenCalledWith(causes, expect.objectContaining({ code: 'LOCKD_SLOW_WRITES' }));
  });

  test('a client gives up its locks if no write ever completes', async () => {
    const { world, cluster, client, lock } = await holding();
    cluster.stallWrites();
    void outcome(client.acquire('a'));
    await world.advance(230_000);
    expect(lock.held).toBe(true);
    await world.advance(30_000);
    expect(lock.held).toBe(false);
  });

  test('a new client gets a session although each write outlasts the silence timeout', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    const add = cluster.add.bind(cluster);
    vi.spyOn(cluster, 'add').mockImplementation((bytes) => {
      world.clock.after(
        3000,
        () => {
          add(bytes);
          cluster.turn();
        },
        false,
      );
    });
    const opening = outcome(connecting(world, cluster));
    await world.advance(9000);
    const lock = outcome(opening.value!.acquire('a'));
    await world.advance(7000);
    cluster.breakConnections();
    await world.advance(30_000);
    expect(lock.value?.held).toBe(true);
  });
});

test('after an attach, a renewal counts only once every lock has been checked (guarantee 6)', async () => {
  const { world, cluster, client, lock } = await holding();
  await soon(world, Promise.all(Array.from({ length: 100 }, (_, at) => client.acquire(`lock ${at}`))));
  await world.advance(4000);
  const before = lock.remaining;
  const withheld: ServerMessage[] = [];
  // Only the first of the two queries is answered.
  cluster.loses = (message) =>
    message[0] === 'requests' && cluster.sent('ask').length > 1 && withheld.push(message) > 0;
  cluster.breakConnections();
  await world.advance(500);
  expect(lock.remaining).toBe(before - 500);
  cluster.session.connection!.push(...withheld);
  await world.settle();
  expect(lock.remaining).toBeGreaterThan(before);
});

describe('an operation that was really lost', () => {
  test('is sent again after the silence timeout, on the same connection', async () => {
    const { world, cluster, client } = await holding();
    cluster.intercept = (_connection, [type]) => type === 'acquire';
    const acquiring = outcome(client.acquire('a'));
    await world.settle();
    cluster.intercept = undefined;
    await world.advance(2500);
    expect(acquiring.value?.held).toBe(true);
    expect(cluster.dials).toEqual([]);
  });

  test('is sent again although the leader is always writing later operations', async () => {
    const { world, cluster, client } = await holding();
    cluster.intercept = (_connection, [type]) => type === 'acquire';
    const acquiring = outcome(client.acquire('a'));
    await world.settle();
    cluster.intercept = undefined;
    for (let write = 0; write < 10; write++) {
      cluster.stallWrites();
      void outcome(client.acquire(`later ${write}`));
      await world.advance(500);
      cluster.resumeWrites();
    }
    expect(acquiring.value?.held).toBe(true);
  });
});

describe('while an attach waits for a log write', () => {
  /** The writes stall just as the leader changes, so the client moves to a node at which it cannot attach. */
  async function moving(hasOperation = false) {
    const scene = await holding();
    const former = scene.cluster.session.connection!;
    scene.cluster.stallWrites();
    if (hasOperation) void outcome(scene.client.acquire('a'));
    await scene.world.settle();
    scene.cluster.elect('fake://n2');
    await scene.world.advance(1000);
    return { ...scene, former };
  }

  test.for([false, true])(
    'the former connection carries the renewals, and closes after the attach (an operation is pending: %s)',
    async (hasOperation) => {
      const { world, cluster, client, lock, former } = await moving(hasOperation);
      await world.advance(60_000);
      cluster.resumeWrites();
      await world.settle();
      expect([lock.held, former.isOpen]).toEqual([true, false]);
      expect((await soon(world, client.acquire('b'))).held).toBe(true);
    },
  );

  test('a `maxHold` does not count from a renewal on the former connection, which may follow the grant', async () => {
    const { world, cluster, client } = await holding({ sessionTtl: '5m' });
    const free = cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { maxHold: '60s', wait: '5m' }));
    await world.settle();
    cluster.stallWrites();
    cluster.elect('fake://n2');
    cluster.intercept = (_connection, [type]) => type === 'inspect';
    await world.advance(20_000);
    cluster.acknowledgesRenewals = false;
    cluster.resumeWrites();
    await world.settle();
    free();
    await world.settle();
    expect(acquiring.value?.remaining).toBe(60_000 * 0.98 - 100 - 20_000);
  });

  test('the former connection still answers the check of the locks that followed its own attach', async () => {
    const { world, cluster, lock } = await holding();
    cluster.loses = ([type]) => type === 'requests';
    cluster.breakConnections();
    await world.advance(500);
    const former = cluster.session.connection!;
    cluster.stallWrites();
    cluster.elect('fake://n2');
    await world.advance(1000);
    former.push(['requests', lock.session, [[lock.handle, 'granted', lock.token, null]]]);
    await world.advance(30_000);
    expect(lock.held).toBe(true);
  });

  /** The first attach of the move is committed after the client has given up on it, and the stall goes on. */
  async function superseded() {
    const scene = await moving();
    await scene.world.advance(6000);
    scene.cluster.attachElsewhere(2);
    await scene.world.advance(30_000);
    expect(scene.lock.held).toBe(true);
    return scene;
  }

  test('an abandoned attach that is committed late costs no lock', async () => {
    const { world, cluster, lock, former } = await superseded();
    cluster.resumeWrites();
    await world.advance(30_000);
    expect([lock.held, former.isOpen]).toEqual([true, false]);
  });

  test('after such an attach, the former node still reports a lost lock at once', async () => {
    const { world, cluster, lock } = await superseded();
    const { session, handle } = cluster.holder('held')!;
    cluster.node('fake://n1').requests.sessions.ended(session, handle, 'forced');
    cluster.turn();
    await world.settle();
    expect(lock.held).toBe(false);
  });

  test('after such an attach, a snapshot ends the renewals', async () => {
    const { world, cluster, lock } = await superseded();
    cluster.node('fake://n1').requests.sessions.stateReplaced();
    await world.advance(15_000);
    expect(lock.held).toBe(false);
  });

  test('after such an attach, the renewals go on while no other node can be dialed', async () => {
    const { world, cluster, lock } = await superseded();
    for (const endpoint of cluster.endpoints) cluster.unreachable.add(endpoint);
    await world.advance(60_000);
    expect(lock.held).toBe(true);
  });

  test('an unseen attach on a second connection to the former node costs no lock', async () => {
    const { world, cluster, lock } = await moving();
    cluster.elect('fake://n1');
    await world.advance(1000);
    const loses = vi.fn<(message: readonly unknown[]) => boolean>(([type]) => type === 'attached');
    cluster.loses = loses;
    cluster.resumeWrites();
    cluster.stallWrites();
    await world.advance(40_000);
    expect(loses).toHaveReturnedWith(true);
    expect(lock.held).toBe(true);
  });

  test.for([[2], [2, 3]])(
    'unseen attaches do not renew a lock whose loss a snapshot has hidden (%#)',
    async (epochs) => {
      const { world, cluster, lock } = await holding({ sessionTtl: '30s' });
      cluster.loses = ([type]) => type === 'ended';
      cluster.take('held', 'forced');
      cluster.stallWrites();
      cluster.node('fake://n1').requests.sessions.stateReplaced();
      cluster.turn();
      await world.advance(15_000);
      expect(cluster.attachesAsked.length).toBeGreaterThan(2);
      for (const epoch of epochs) cluster.attachElsewhere(epoch);
      await world.advance(15_000);
      expect(lock.held).toBe(false);
    },
  );

  test('a request to reattach on the former connection costs no lock', async () => {
    const { world, cluster, lock } = await moving();
    cluster.node('fake://n1').requests.sessions.sessionDetached(cluster.session.id);
    await world.advance(30_000);
    expect(lock.held).toBe(true);
  });

  test('the renewals end after two minutes', async () => {
    const { world, lock, former } = await moving();
    await world.advance(135_000);
    expect([lock.held, former.isOpen]).toEqual([false, false]);
  });

  test('a steal that the former node reports aborts that lock at once, and the session lives on', async () => {
    const { world, cluster, lock, former, events } = await moving();
    const { session, handle } = cluster.holder('held')!;
    former.push(['ended', session, handle, 'stolen']);
    await world.settle();
    expect(lock.signal.reason).toMatchObject({ reason: 'stolen' });
    await world.advance(30_000);
    expect(events).not.toContain('lost');
  });

  test('the client warns once, and a timeout names the causes', async () => {
    const { world, client, emitWarning } = await moving();
    const trying = outcome(client.tryLock('a'));
    await world.advance(60_000);
    const causes = expect.stringContaining('thread pool');
    expect(emitWarning.mock.calls).toEqual([[causes, expect.objectContaining({ code: 'LOCKD_SLOW_WRITES' })]]);
    expect(trying.error).toMatchObject({ message: causes });
  });

  test('attaches that commit without a response do not keep a lost session alive', async () => {
    const { world, cluster } = await holding();
    cluster.isMute = true;
    await world.advance(60_000);
    expect(cluster.holder('held')).toBeUndefined();
  });

  test('close() closes the former connection too', async () => {
    const { world, cluster, client } = await moving();
    void client.close();
    await world.advance(60_000);
    expect(cluster.connections.size).toBe(0);
  });

  test('a node whose table was replaced by a snapshot does not renew, because it may have skipped a loss', async () => {
    const { world, cluster, lock } = await holding();
    cluster.stallWrites();
    cluster.node('fake://n1').requests.sessions.stateReplaced();
    cluster.turn();
    await world.advance(15_000);
    expect(lock.held).toBe(false);
  });

  test('a node does not renew a client that ignores the request to reattach, until it does attach', async () => {
    const { world, cluster, lock, events } = await holding();
    cluster.loses = ([type]) => type === 'reattach';
    cluster.node('fake://n1').requests.sessions.sessionDetached(cluster.session.id);
    cluster.stallWrites();
    await world.advance(15_000);
    expect(events).toContain('disconnected');
    expect(lock.held).toBe(true);
  });
});
