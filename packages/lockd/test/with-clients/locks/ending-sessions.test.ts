import { type ConnectOptions, connect, type LockClient } from '@lockd/client';
import { REPLY } from '@lockd/client/protocol';
import { until } from '@lockd/testkit';
import { expect, onTestFinished, test, vi } from 'vitest';
import { realClock } from '../../../src/support/clock.ts';
import { NodeConnection } from '../../../src/support/node-connection.ts';
import { GatewayFixture } from '../../support/gateway-fixture.ts';
import { TestNodes } from '../../support/nodes.ts';

async function setUp(count: number) {
  const cluster = await TestNodes.start(count);
  const clients: LockClient[] = [];
  onTestFinished(async () => {
    await Promise.all(clients.map((client) => client.close()));
    await cluster.stop();
  });
  const endpoints = [...cluster.nodes.values()].map((node) => node.clientUrl);
  const client = async (options: ConnectOptions = {}): Promise<LockClient> => {
    // Use a long TTL, so that only a close, and not an expiry, can free the session's locks before the test times out.
    clients.push(await connect({ endpoints, sessionTtl: '5m', onReleaseError: () => {}, ...options }));
    return clients.at(-1) as LockClient;
  };
  const end = async (session: number | undefined): Promise<unknown> => {
    const access = { credentials: undefined, tls: undefined };
    const connection = new NodeConnection((await cluster.leader()).clientUrl, access, realClock);
    return connection.query((id) => ['end-session', id, session ?? 0, null], 10_000).finally(() => connection.close());
  };
  return { cluster, client, end, other: await client() };
}

test.each<ConnectOptions>([{}, { onDisconnect: 'release' }, { awaitRelease: false }])(
  'with the client options %j, the locks of a session that an operator ends are freed only after its last callback returns',
  async (options) => {
    const { client, end, other } = await setUp(1);
    const victim = await client(options);
    const { session } = victim;
    await other.acquire('taken');
    const wait = victim.acquire('taken').catch((error: unknown) => error);
    const permit = await victim.semaphore('pool', { limit: 1 }).acquire();
    const finishes: (() => void)[] = [];
    const step = (): Promise<void> => new Promise((resolve) => finishes.push(resolve));
    let signal: AbortSignal | undefined;
    const body = victim
      .withLock('job', async (outer) => {
        const inner = victim.withLock('job', { reentrant: outer }, async (lock) => {
          signal = lock.signal;
          await step();
        });
        await inner.catch(step);
      })
      .catch((error: unknown) => error);
    await until('the inner body', () => signal);

    expect(await end(session)).toMatchObject({ held: 3, waiting: 1 });
    expect(await wait).toMatchObject({ code: 'LOCKD_SESSION_EXPIRED' });
    expect([signal?.reason, permit.held]).toMatchObject([{ reason: 'session-ended' }, false]);
    await permit.release().catch(() => {});
    finishes.shift()?.();
    await until('the outer body', () => finishes.length > 0);
    // This acquire is ordered behind any close of the old session, so a premature close would be visible below.
    await victim.acquire('anew');
    expect(victim.session).not.toBe(session);
    expect((await other.inspect('job')).holders).toMatchObject([{ session }]);
    expect(await end(session)).toMatchObject({ ending: {} });

    finishes.shift()?.();
    expect(await body).toMatchObject({ code: 'LOCKD_LOST' });
    await Promise.all([other.acquire('job'), other.semaphore('pool', { limit: 1 }).acquire()]);
    expect(await end(session)).toBeNull();
  },
);

test('a session that an operator is ending keeps its locks across a failover, until close() frees them subject to lockDelay', {
  tags: 'thorough',
}, async () => {
  const { cluster, client, end, other } = await setUp(3);
  const victim = await client();
  const { session } = victim;
  const leaked = await victim.acquire('leaked');
  await victim.acquire('delayed', { lockDelay: '1m' });
  await end(session);
  await until('the loss', () => !leaked.held);
  await cluster.stopNode((await cluster.leader()).name);
  await victim.acquire('anew');
  expect(await end(session)).toMatchObject({ held: 2, ending: {} });
  await victim.close({ force: true });
  await other.acquire('leaked');
  await expect(other.acquire('delayed', { wait: 0 })).rejects.toMatchObject({ code: 'LOCKD_BUSY', because: 'delay' });
});

test('a node proposes an operator’s request to end a session again if the first proposal is lost', () => {
  const fixture = new GatewayFixture();
  const [victim, operator] = [fixture.connect('n2'), fixture.connect('n2')];
  victim.send(['open', 1, 'nonce', 15_000, 0, null]);
  fixture.turn();
  const session = victim.all('opened')[0]?.[REPLY.opened.session] as number;
  const lose = vi.spyOn(fixture, 'add').mockImplementationOnce(() => {});
  operator.send(['end-session', 1, session, null]);
  fixture.turn();
  expect([lose.mock.calls.length, fixture.node('n1').table.isRenewable(session)]).toEqual([1, true]);
  for (let step = 0; step < 4; step++) fixture.advance(50);
  expect(operator.all('result')).toMatchObject([{ [REPLY.result.value]: { session } }]);
  expect(fixture.node('n1').table.isRenewable(session)).toBe(false);
});

test.each(['before', 'during'])(
  'close({ drain }) waits for a lock from acquire() if an operator ends its session %s the drain',
  { tags: 'thorough' },
  async (when) => {
    const { client, end, other } = await setUp(1);
    const victim = await client();
    const lock = await victim.acquire('job');
    let isClosed = false;
    const drain = (): void => void victim.close({ drain: '5m' }).then(() => (isClosed = true));
    if (when === 'during') drain();
    await end(lock.session);
    await until('the loss', () => !lock.held);
    if (when === 'before') drain();
    expect([await other.tryLock('job', { wait: 300 }), isClosed]).toEqual([undefined, false]);
    await lock[Symbol.asyncDispose]();
    await other.acquire('job');
    await until('the end of close()', () => isClosed);
  },
);

test('if close({ drain }) times out after an operator has ended the session, the lock stays held and onReleaseError is called', async () => {
  const { client, end, other } = await setUp(1);
  const errors: unknown[] = [];
  const victim = await client({ releaseTimeout: 50, onReleaseError: (error) => errors.push(error) });
  const lock = await victim.acquire('job');
  await end(lock.session);
  await until('the loss', () => !lock.held);
  await victim.close({ drain: 50 });
  expect(errors).toMatchObject([{ code: 'LOCKD_CLOSED', message: expect.stringContaining('"job"') }]);
  expect(await other.tryLock('job', { wait: 100 })).toBeUndefined();
});
