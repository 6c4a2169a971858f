import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@lockd/client';
import { afterAll, describe, expect, test } from 'vitest';
import { ScriptedCluster } from '../support/scripted-cluster.ts';
import { connected, connecting, outcome } from '../support/setup.ts';
import { World } from '../support/world.ts';

const directory = mkdtempSync(join(tmpdir(), 'lockd-credentials-'));
const file = join(directory, 'token');
afterAll(() => rmSync(directory, { recursive: true }));

/** Makes all nodes reject every token except this one. */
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
  message: expect.stringMatching(/^fake:\/\/n\d: this token is not accepted( \(in a call for "\w+"\))?$/) as string,
};

describe('a client whose token is not accepted any more', () => {
  test("after a client's auth token is revoked, its writes and its calls with a `timeout` reject with LOCKD_UNAUTHORIZED", async () => {
    const { world, cluster, client } = await connected({ credentials: 'old', requestTimeout: '2s' });
    asksFor(cluster, 'new');
    cluster.breakConnections();
    const calls = [outcome(client.unreserve('a')), outcome(client.inspect('a', { timeout: '1s' }))];
    await world.advance(2500);
    expect(calls.map(({ error }) => error)).toMatchObject([REFUSED, REFUSED]);
  });

  test("after a client's auth token is revoked, its calls reject with LOCKD_UNAUTHORIZED, and its lost locks name that cause", async () => {
    const { world, cluster, client } = await connected({ credentials: 'old', requestTimeout: '2s' });
    const acquiring = client.acquire('payroll');
    await world.settle();
    const lock = await acquiring;
    const { signal } = lock;
    asksFor(cluster, 'new');
    cluster.breakConnections();
    const asked = [
      outcome(client.tryLock('a')),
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
    // The lock stays lost, with the same cause, after the nodes accept the token again.
    cluster.intercept = undefined;
    const again = outcome(client.inspect('b'));
    await world.advance(3000);
    expect(again.state).toBe('fulfilled');
    expect(() => lock.assertHeld()).toThrow(/this token is not accepted/);
  });

  test('a client with a revoked auth token reports LOCKD_NO_QUORUM, not LOCKD_UNAUTHORIZED, once the cluster is down', async () => {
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
  test('`credentialsFile` is read again for each connection, and its last auth token is used if the file is gone', async () => {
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

  test('connect() rejects a `credentialsFile` that is missing or empty, or is combined with `credentials`', async () => {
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
