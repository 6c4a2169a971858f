import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { connect, type HeldLock, type LockClient } from '@lockd/client';
import { afterEach, expect, test } from 'vitest';
import type { Cluster } from '../../src/cluster/cluster.ts';
import { lockd, lockdOrThrow } from '../../src/cluster/lockd-cli.ts';
import { type RealCluster, withRealCluster } from '../support/real-cluster.ts';

const NAMES = ['orders', 'invoices', 'reports'];
/** Long enough for a session to survive a stall of the machine. */
const SESSION_TTL = '8s';
/** The `--pause` of `lockd recover`. It must exceed SESSION_TTL, so that all locks of the lost cluster have expired. */
const PAUSE = '10s';

const clients: LockClient[] = [];
afterEach(async () => {
  await Promise.allSettled(clients.splice(0).map((client) => client.close()));
});

/** Checks mutual exclusion and increasing fencing tokens across the original cluster and the recovered clusters. */
class Holders {
  /** Violations: two holders of one lock, or a token that is not the largest so far. */
  readonly problems: string[] = [];
  readonly #locks: HeldLock[] = [];
  #largest = 0;

  /** Connects a new client, acquires every lock in NAMES, and records any violation in `problems`. */
  async takeAll(endpoints: readonly string[]): Promise<LockClient> {
    const client = await connect({ endpoints: [...endpoints], sessionTtl: SESSION_TTL });
    clients.push(client);
    const taken: HeldLock[] = [];
    for (const name of NAMES) {
      const lock = await client.acquire(name, { wait: '60s' });
      for (const other of this.#locks)
        if (other.name === name && other.held)
          this.problems.push(`${name}: tokens ${other.token} and ${lock.token} hold`);
      this.note(name, lock.token);
      taken.push(lock);
    }
    this.#locks.push(...taken);
    return client;
  }

  note(name: string, token: number): void {
    if (token <= this.#largest) this.problems.push(`${name}: token ${token} after ${this.#largest}`);
    this.#largest = token;
  }
}

/** Runs `lockd recover` on n1 from `source` (a backup or data directory), and adds n2 and n3 as voters again. */
async function recoverFrom(source: string, { cluster }: RealCluster, ...flags: string[]): Promise<void> {
  const first = cluster.node('n1');
  const { args, dataDir } = first.spec;
  const members = args[args.indexOf('--initial-cluster') + 1] as string;
  const target = ['--name', 'n1', '--data-dir', dataDir, '--initial-cluster', members];
  await lockdOrThrow('recover', source, ...target, '--pause', PAUSE, ...flags);
  // Start the empty nodes n3 and n2 first, to check that they do not bootstrap a cluster of their own.
  for (const name of ['n3', 'n2', 'n1']) await cluster.node(name).start();
  for (const other of ['n2', 'n3'])
    await lockdOrThrow('member', 'promote', other, '--wait', '--endpoints', cluster.clientUrl('n1'));
  expect(await cluster.waitForHealth(20_000), 'all three serve').toBe(true);
}

async function destroy(cluster: Cluster, names: readonly string[]): Promise<void> {
  await Promise.all(names.map((name) => cluster.node(name).kill()));
  for (const name of names) cluster.wipe(name);
}

test('restoring the same backup twice, each time after losing all nodes, never repeats a fencing token or gives a lock two holders', {
  tags: 'full',
  timeout: 480_000,
}, async () => {
  await withRealCluster(async (real) => {
    const { cluster, endpoints, directory } = real;
    const holders = new Holders();
    const client = await holders.takeAll(endpoints);
    await client.once('nightly', { key: 'monday', keep: '1d' }, () => undefined);

    const file = join(directory, 'locks.backup');
    const follower = cluster.clientUrl(cluster.followers()[0] as string);
    await lockdOrThrow('backup', file, '--endpoints', follower);
    expect(await lockdOrThrow('backup', '--inspect', file)).toMatchObject({ held: NAMES.length, completions: 1 });
    await client.close();
    await holders.takeAll(endpoints);

    const members = cluster.node('n1').spec.args;
    const list = members[members.indexOf('--initial-cluster') + 1] as string;
    const elsewhere = ['--name', 'n1', '--data-dir', join(directory, 'other'), '--initial-cluster', list];
    const refused = await lockd('recover', file, ...elsewhere);
    expect(refused).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining('the old cluster may still be running'),
    });

    // This client stays open through both recoveries.
    const application = await connect({ endpoints: [...endpoints], sessionTtl: SESSION_TTL });
    clients.push(application);
    for (let round = 0; round < 2; round++) {
      await destroy(cluster, cluster.names);
      await recoverFrom(file, real, '--successor');
      await application.withLock('application', { wait: '60s' }, async ({ token }) =>
        holders.note('application', token),
      );
      const successor = await holders.takeAll(endpoints);
      expect((await successor.once('nightly', { key: 'monday', keep: '1d' }, () => undefined)).ran).toBe(false);
    }
    expect(holders.problems).toEqual([]);
  });
});

test('after two of three nodes are lost, lockd recover creates a working cluster from the surviving node’s data directory', async () => {
  await withRealCluster(async (real) => {
    const { cluster, endpoints } = real;
    const holders = new Holders();
    await holders.takeAll(endpoints);
    await destroy(cluster, ['n2', 'n3']);
    const survivor = cluster.node('n1');
    await survivor.terminate();
    const kept = `${survivor.spec.dataDir}.old`;
    renameSync(survivor.spec.dataDir, kept);
    await recoverFrom(kept, real);
    await holders.takeAll(endpoints);
    expect(holders.problems).toEqual([]);
  });
}, 480_000);
