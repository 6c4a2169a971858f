import { type ConnectOptions, connect, type EndpointsFunction, endpointsFrom } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import { readEndpoints } from '../../src/settings/client-urls.ts';
import { ScriptedCluster } from '../support/scripted-cluster.ts';
import { outcome } from '../support/setup.ts';
import { fixedRandom, World } from '../support/world.ts';

/**
 * Connects to a one-node cluster that is reachable only at the addresses in `routes`, not at the one that it
 * advertises.
 */
function setUp(endpoints: ConnectOptions['endpoints']) {
  const world = new World();
  const cluster = new ScriptedCluster(world, ['fake://n1']);
  const other = new ScriptedCluster(world, ['fake://m1'], 'other');
  const routes = new Map([['first', cluster]]);
  const connecting = outcome(
    connect({
      endpoints,
      clock: world.clock,
      random: fixedRandom(1),
      transport: {
        open(endpoint, handler) {
          const target = routes.get(endpoint);
          if (target !== undefined) return target.transport.open(target.endpoints[0] as string, handler);
          world.post(() => handler.onClose('refused'));
          return { send() {}, close() {} };
        },
      },
    }),
  );
  return { world, cluster, other, routes, connecting };
}

describe('a function as endpoints', () => {
  test('may be wrapped in `endpointsFrom`', async () => {
    const { world, connecting } = setUp(endpointsFrom(() => 'first'));
    await world.advance(100);
    expect(connecting.state).toBe('fulfilled');
  });

  test("an `endpoints` function is not called while the client is connected, and is called again when the node's address changes", async () => {
    let calls = 0;
    let current = ['first'];
    const { world, cluster, routes, connecting } = setUp(() => {
      calls++;
      return current;
    });
    await world.advance(100);
    const lock = outcome(connecting.value?.acquire('name') ?? Promise.reject(new Error('not connected')));
    await world.advance(30_000);
    expect(calls).toBe(1);
    current = ['second'];
    routes.delete('first');
    routes.set('second', cluster);
    cluster.breakConnections();
    await world.advance(30_000);
    expect(lock.value?.held).toBe(true);
    expect(calls).toBe(2);
  });

  test('an `endpoints` function is called again after it throws, returns no address or hangs', async () => {
    const results: EndpointsFunction[] = [
      () => {
        throw new Error('down');
      },
      () => [],
      () => new Promise(() => {}),
      () => ['first'],
    ];
    const { world, connecting } = setUp(() => results.shift()?.() ?? []);
    await world.advance(7000);
    expect(connecting.value).toBeDefined();
  });

  test('the error of connect() includes the error of an `endpoints` function that keeps failing', async () => {
    const { world, connecting } = setUp(() => Promise.reject(new Error('the registry is down')));
    await world.advance(10_001);
    expect(connecting.error).toMatchObject({
      code: 'LOCKD_NO_QUORUM',
      message: expect.stringContaining('cannot resolve the endpoints: the registry is down'),
    });
  });

  test('a client tries 40 stale addresses from an `endpoints` function without a backoff', async () => {
    const { world, connecting } = setUp(() => [...Array.from({ length: 40 }, (_, index) => `gone${index}`), 'first']);
    await world.advance(200);
    expect(connecting.value).toBeDefined();
  });

  test('a client fails with LOCKD_PROTOCOL if its `endpoints` function returns nodes of two clusters', async () => {
    const { world, other, routes, connecting } = setUp(() => ['first', 'foreign']);
    routes.set('foreign', other);
    await world.advance(100);
    const acquiring = connecting.value && outcome(connecting.value.acquire('name'));
    await world.advance(100);
    expect(connecting.error ?? acquiring?.error).toMatchObject({ code: 'LOCKD_PROTOCOL' });
  });
});

test('the endpoint dns:NAME gets the default port, while dns:7101 still means a host named dns', () => {
  expect(readEndpoints('DNS:locks, dns:locks.:9, dns:7101, dns:password@host')).toMatchObject({
    urls: ['dns:locks:7101', 'dns:locks.:9', 'ws://dns:7101', 'ws://dns:password@host:7101'],
    problem: undefined,
  });
  for (const wrong of ['dns://locks', 'dns:locks/path', 'dns:locks:99999', 'dns:a..b', 'dns:[::1]', 'dns:locks:'])
    expect(readEndpoints(wrong).isUsable).toBe(false);
});

test('the password in a URL from an `endpoints` function is used as the auth token', async () => {
  const { world, cluster, routes } = setUp(async () => ['ws://:secret@host']);
  routes.set('ws://:secret@host', cluster);
  await world.advance(100);
  expect(cluster.sent('hello')[0]?.[1].credentials).toBe('secret');
});
