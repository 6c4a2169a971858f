import { connectFor, type EmbedCall } from '@lockd/client/for-embed';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { ConnectOptions } from '../../src/api/options/connect-options.ts';
import { ScriptedCluster } from '../support/scripted-cluster.ts';
import { connected, outcome, type Scene, soon } from '../support/setup.ts';
import { fixedRandom, World } from '../support/world.ts';

/** The default session TTL, and the delay of the warning. */
const WARNED_MS = 25_000;

let warnings: string[];
beforeEach(() => {
  warnings = [];
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((text, options) => {
    warnings.push(`${(options as { code: string }).code} ${String(text)}`);
  });
  onTestFinished(() => spy.mockRestore());
});

/** Connects a client that takes the virtual clock for the real one. */
async function worker(options: ConnectOptions = {}, call: Partial<EmbedCall> = {}): Promise<Scene> {
  const world = new World();
  const cluster = new ScriptedCluster(world);
  const all = { endpoints: cluster.endpoints, transport: cluster.transport, random: fixedRandom(), ...options };
  const client = await soon(world, connectFor({ name: 'connect', realClock: world.clock, ...call }, all));
  return { world, cluster, client };
}

function cutOff(cluster: ScriptedCluster): void {
  for (const endpoint of cluster.endpoints) cluster.unreachable.add(endpoint);
  cluster.breakConnections();
}

function loseQuorum(cluster: ScriptedCluster): void {
  cluster.kill('fake://n1');
  cluster.kill('fake://n2');
  cluster.elect(undefined);
}

function revoke(cluster: ScriptedCluster): void {
  cluster.intercept = (connection) => {
    connection.push(['error', 0, 0, 'LOCKD_UNAUTHORIZED', 'this token is not accepted', 'not-applied', false, null]);
    return true;
  };
  cluster.breakConnections();
}

const replace = (cluster: ScriptedCluster): void => cluster.recover('other', 0, null);

describe('a client that cannot replace its lost session', () => {
  test.each([
    ['nodes that are gone', cutOff, 'LOCKD_NO_QUORUM', 'ECONNREFUSED'],
    ['a lost quorum', loseQuorum, 'LOCKD_NO_QUORUM', 'no quorum'],
    ['a new cluster', replace, 'LOCKD_NO_QUORUM', 'belongs to another cluster'],
    ['a revoked auth token', revoke, 'LOCKD_UNAUTHORIZED', 'this token is not accepted'],
  ])('warns once of %s', async (_what, fault, code, cause) => {
    const { world, cluster } = await worker();
    fault(cluster);
    await world.advance(WARNED_MS);
    expect(warnings).toEqual([expect.stringMatching(`^${code} the session was lost, .*${cause}.* keeps trying\\.$`)]);
    await world.advance(2 * WARNED_MS);
    expect(warnings).toHaveLength(1);
  });

  test('warns once if it only waits in an election and for a tick', async () => {
    const { world, cluster, client } = await worker({ background: true });
    cluster.occupy('poller');
    outcome(client.election('poller').run(() => {}));
    client.schedule('report', '@yearly', { timeZone: 'UTC', maxHold: '1m' }, () => {});
    await world.settle();
    cutOff(cluster);
    await world.advance(2 * WARNED_MS);
    expect(warnings).toEqual([expect.stringContaining('the session was lost')]);
  });

  test.each([300, 60_000])('warns 10 s after the loss, with a `connectTimeout` of %i ms', async (connectTimeout) => {
    const { world, cluster } = await worker({ connectTimeout, onDisconnect: 'release' });
    cutOff(cluster);
    await world.advance(9999);
    expect(warnings).toEqual([]);
    await world.advance(1);
    expect(warnings).toHaveLength(1);
  });

  test('names the failure of each node, so that a dead one does not hide the cause', async () => {
    const { world, cluster } = await worker();
    replace(cluster);
    cluster.kill('fake://n3');
    await world.advance(WARNED_MS);
    expect(warnings).toEqual([expect.stringContaining('fake://n3: ECONNREFUSED')]);
    expect(warnings[0]).toContain('fake://n1 belongs to another cluster');
  });

  test('does not name the failure of a node that has returned', async () => {
    const { world, cluster } = await worker();
    cutOff(cluster);
    cluster.elect(undefined);
    await world.advance(5000);
    cluster.unreachable.clear();
    await world.advance(WARNED_MS);
    expect(warnings).toEqual([expect.stringContaining('no quorum')]);
    expect(warnings[0]).not.toContain('ECONNREFUSED');
  });

  test.each([true, false])('names a failure of service discovery only if it lasts (%s)', async (lasts) => {
    let isBroken = false;
    const { world, cluster } = await worker({
      endpoints: () => (isBroken ? Promise.reject(new Error('no registry')) : Promise.resolve(['fake://n1'])),
    });
    isBroken = true;
    cutOff(cluster);
    await world.advance(10_000);
    isBroken = lasts;
    await world.advance(WARNED_MS);
    expect(warnings.map((text) => text.includes('no registry'))).toEqual([lasts]);
  });

  test('names at most seven addresses', async () => {
    const endpoints = ['fake://n1'];
    const { world, cluster } = await worker({ endpoints: () => [...endpoints] });
    endpoints.push(...Array.from({ length: 20 }, (_, index) => `fake://gone${index}`));
    cutOff(cluster);
    await world.advance(WARNED_MS);
    expect(warnings[0]?.match(/fake:/g)).toHaveLength(7);
  });

  test('recovers in silence, and warns of a second outage with its own cause', async () => {
    const { world, cluster, client } = await worker();
    revoke(cluster);
    await world.advance(WARNED_MS);
    cluster.intercept = undefined;
    await world.advance(WARNED_MS);
    await soon(
      world,
      client.withLock('a', () => {}),
    );
    cutOff(cluster);
    await world.advance(WARNED_MS);
    expect(warnings).toEqual([expect.stringMatching(/^LOCKD_UNAUTHORIZED/), expect.stringMatching(/^LOCKD_NO_QUORUM/)]);
    expect(warnings[1]).not.toContain('token');
  });

  test('warns if it has lost the session inside a listener for `opened`', async () => {
    const { world, cluster, client } = await worker();
    client.on('opened', () => {
      world.clock.freeze(WARNED_MS);
      outcome(client.inspect('a'));
      cutOff(cluster);
    });
    cluster.endSession(client.session, true);
    await world.advance(WARNED_MS);
    expect(warnings).toHaveLength(1);
  });

  test('does not count the time in which its process was paused', async () => {
    const { world, cluster } = await worker();
    cutOff(cluster);
    for (let pauses = 0; pauses < 14; pauses++) {
      world.clock.freeze(20_000);
      await world.advance(20);
    }
    expect(warnings).toEqual([]);
    await world.advance(10_000);
    expect(warnings).toHaveLength(1);
  });

  test('does not keep its process alive for the warning', async () => {
    const { world, cluster } = await worker({ onDisconnect: 'release' });
    cutOff(cluster);
    await world.advance(3000);
    expect([...world.clock.timers].filter(({ keepsAlive }) => keepsAlive)).toEqual([]);
  });
});

describe('there is no warning of an outage', () => {
  test.each(['keep', 'release'] as const)('in a rolling restart, with `onDisconnect: %s`', async (onDisconnect) => {
    const { world, cluster } = await worker({ onDisconnect, connectTimeout: 300 });
    for (const [index, endpoint] of cluster.endpoints.entries()) {
      cluster.kill(endpoint);
      cluster.elect(undefined);
      await world.advance(4000);
      cluster.elect(cluster.endpoints[(index + 1) % 3]);
      cluster.start(endpoint);
      await world.advance(3000);
    }
    await world.advance(WARNED_MS);
    expect(warnings).toEqual([]);
  });

  test('for an embedded client', async () => {
    const { world, cluster } = await worker({}, { embedding: {} });
    cutOff(cluster);
    await world.advance(2 * WARNED_MS);
    expect(warnings).toEqual([]);
  });

  test('on the virtual clock of a test', async () => {
    const { world, cluster } = await connected();
    cutOff(cluster);
    await world.advance(2 * WARNED_MS);
    expect(warnings).toEqual([]);
  });

  test.each([12_000, 20_000])('for a client that is closed %i ms into the outage', async (afterMs) => {
    const { world, cluster, client } = await worker({ releaseTimeout: '30s' });
    cutOff(cluster);
    await world.advance(afterMs);
    void client.close();
    await world.advance(2 * WARNED_MS);
    expect([warnings, world.clock.timers.size]).toEqual([[], 0]);
  });
});
