import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@lockd/client';
import { afterAll, describe, expect, test } from 'vitest';
import { ScriptedCluster } from './support/scripted-cluster.ts';
import { connected, connecting, outcome } from './support/setup.ts';
import { World } from './support/world.ts';

const directory = mkdtempSync(join(tmpdir(), 'lockd-credentials-'));
const file = join(directory, 'token');
afterAll(() => rmSync(directory, { recursive: true }));

/** From now on its nodes let in only who shows this token. */
function asksFor(cluster: ScriptedCluster, token: string): void {
  cluster.intercept = (connection, message) => {
    if (message[0] !== 'hello' || message[1].credentials === token) return false;
    connection.push(['error', 0, 0, 'LOCKD_UNAUTHORIZED', 'this token is not accepted', 'not-applied', false, null]);
    return true;
  };
}

const REFUSED = {
  code: 'LOCKD_UNAUTHORIZED',
  retryable: false,
  message: expect.stringMatching(/^fake:\/\/n\d: this token is not accepted$/) as string,
};

describe('a client whose token is not accepted any more', () => {
  test('reports that from an operation, and from a call with `timeout`', async () => {
    const { world, cluster, client } = await connected({ credentials: 'old', requestTimeout: '2s' });
    asksFor(cluster, 'new');
    cluster.breakConnections();
    const calls = [outcome(client.unreserve('a')), outcome(client.inspect('a', { timeout: '1s' }))];
    await world.advance(2500);
    expect(calls.map(({ error }) => error)).toMatchObject([REFUSED, REFUSED]);
  });

  test('hears exactly that: from a lost lock, and from whatever it asks for then', async () => {
    const { world, cluster, client } = await connected({ credentials: 'old', requestTimeout: '2s' });
    const acquiring = client.acquire('payroll');
    await world.settle();
    const lock = await acquiring;
    const { signal } = lock;
    asksFor(cluster, 'new');
    cluster.breakConnections();
    const asked = [
      outcome(client.tryAcquire('a')),
      outcome(client.acquire('a', { wait: '1s' })),
      outcome(client.inspect('a')),
    ];
    await world.advance(2500);
    expect(asked.map(({ error }) => error)).toMatchObject([REFUSED, REFUSED, REFUSED]);
    await world.advance(20_000);
    expect(signal.reason).toMatchObject({
      code: 'LOCKD_LOST',
      reason: 'session-expired',
      message: expect.stringMatching(/could not be renewed: fake:\/\/n\d: this token is not accepted$/) as string,
    });
    const later = [outcome(client.acquire('b', { wait: '1s' })), outcome(client.inspect('b'))];
    await world.advance(2500);
    expect(later.map(({ error }) => error)).toMatchObject([REFUSED, REFUSED]);
    // The lock is as lost as before, and for the same reason, when nodes have another one.
    cluster.intercept = undefined;
    const again = outcome(client.inspect('b'));
    await world.advance(3000);
    expect(again.state).toBe('fulfilled');
    expect(() => lock.assertHeld()).toThrow(/this token is not accepted/);
  });

  test('hears of a cluster that is down, once it is', async () => {
    const { world, cluster, client } = await connected({ credentials: 'old', requestTimeout: '10s' });
    asksFor(cluster, 'new');
    cluster.breakConnections();
    await world.advance(5000);
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    const asked = outcome(client.inspect('a'));
    await world.advance(11_000);
    expect(asked.error).toMatchObject({ code: 'LOCKD_NO_QUORUM' });
  });
});

describe('credentials in a file', () => {
  test('are its first line, read again for each connection; without the file the last ones are shown', async () => {
    writeFileSync(file, 'old\nnew\n');
    const { world, cluster, client } = await connected({ credentialsFile: file });
    const acquiring = client.acquire('payroll');
    await world.settle();
    const lock = await acquiring;
    const shown = (): unknown => cluster.sent('hello').at(-1)?.[1].credentials;
    expect(shown()).toBe('old');
    writeFileSync(file, 'new');
    asksFor(cluster, 'new');
    cluster.breakConnections();
    await world.advance(1000);
    expect(shown()).toBe('new');
    rmSync(file);
    cluster.breakConnections();
    await world.advance(20_000);
    expect([shown(), lock.held]).toEqual(['new', true]);
  });

  test('have to be there when the client connects, and alone', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    for (const [options, message] of [
      [{ credentialsFile: join(directory, 'nothing') }, /`credentialsFile` .*nothing: ENOENT/],
      [{ credentialsFile: file, credentials: 'x' }, /not both/],
    ] as const) {
      await expect(connecting(world, cluster, options)).rejects.toMatchObject({
        code: 'LOCKD_INVALID',
        message: expect.stringMatching(message) as string,
      });
    }
    writeFileSync(file, '\n');
    await expect(connect({ endpoints: ['ws://127.0.0.1:1'], credentialsFile: file })).rejects.toThrow(/is empty/);
  });
});
