import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { KeyedLock } from '@lockd/client';
import { neighbouringPorts, until } from '@lockd/testkit';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { EmbeddedClient, EmbedOptions, InstanceStatus } from '../../../../src/index.ts';
import { startWorker } from '../../../support/embed-worker.ts';
import { builtPackage } from '../../../support/embedded.ts';
import { stubContainer } from '../../helpers.ts';

/** Timeout for thousands of requests, which can take longer than the default of `until` on a busy machine. */
const FILL_MS = 90_000;

let options: EmbedOptions & { readonly dataDir: string };

beforeEach(async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'lockd-refusals-'));
  options = { peers: 'this-machine', dataDir, port: await neighbouringPorts(1), releaseTimeout: 200 };
  stubContainer(undefined);
  vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true, maxRetries: 5 }));
});

async function embed(): Promise<EmbeddedClient> {
  const client = await (await builtPackage()).embed(options);
  onTestFinished(() => client.close());
  return client;
}

function pendingBecause(status: () => Promise<InstanceStatus>, reason: RegExp): Promise<boolean> {
  return until(`the reason ${reason}`, async () => {
    const found = await status();
    return (found.state === 'pending' && reason.test(found.reason ?? '')) || undefined;
  });
}

describe("status() of 'this-machine'", () => {
  // With only 16 MiB free, the node also refuses to open sessions.
  test.each([100, 16])(
    'with only %i MiB of free disk space, an embedded instance’s status() reports the required minimum, and settled() waits for more space',
    async (mib) => {
      const file = join(options.dataDir, 'free');
      writeFileSync(file, `${mib}`);
      vi.stubEnv('FREE_MIB_FILE', file);
      const host = await startWorker(options, `--import=${new URL('small-disk.mjs', import.meta.url).href}`);
      await pendingBecause(() => host.call('status'), new RegExp(`${mib} MiB are left.* below 128 MiB.*Free up space`));
      const client = await embed();
      const settled = client.cluster.settled();
      await pendingBecause(() => client.cluster.status(), /the disk is full/);
      writeFileSync(file, '200');
      expect(await settled).toBe('ready');
      expect(await client.tryLock('name')).toBeDefined();
    },
  );

  test('cluster.status() reports that the lock table has reached its memory limit until locks are released', async () => {
    await startWorker(options, '--max-old-space-size=44');
    const client = await embed();
    expect(await client.cluster.settled()).toBe('ready');
    const held: KeyedLock[] = [];
    let names = 0;
    const acquire = (): Promise<unknown> =>
      client.keyed.acquire(`${names++}`.padEnd(500, 'x'), { lease: '1h', wait: 0 }).then((lock) => held.push(lock));
    const fillTable = async (): Promise<boolean> => {
      const results = await Promise.allSettled(Array.from({ length: 200 }, acquire));
      return results.every(({ status }) => status === 'rejected');
    };
    await until('the table to be full', fillTable, FILL_MS);
    await pendingBecause(() => client.cluster.status(), /the lock table has no room.*--max-old-space-size/);
    await Promise.all(held.slice(0, 100).map(({ name, key }) => client.keyed.release(name, key)));
    expect(await client.cluster.settled()).toBe('ready');
  });

  test('when the stored keys of completed jobs reach their memory limit, cluster.status() stays ready and warns that new jobs are refused', async () => {
    await startWorker(options, '--max-old-space-size=44');
    const client = await embed();
    await client.cluster.settled();
    let jobs = 0;
    let ran = 0;
    let recorded = 0;
    const run = (): Promise<unknown> =>
      client
        .once(`${jobs++}`.padEnd(500, 'x'), { key: 'k'.repeat(500), keep: '1d' }, () => ran++)
        .then(() => recorded++);
    const fillRecords = async (): Promise<boolean> => {
      const results = await Promise.allSettled(Array.from({ length: 200 }, run));
      return results.every(({ status }) => status === 'rejected');
    };
    await until('jobs to be refused', fillRecords, FILL_MS);
    expect(recorded).toBe(ran);
    const refusal = expect.stringMatching(/refuses new jobs and latches.* shorter `keep`/);
    expect(await client.cluster.status()).toMatchObject({
      ...{ state: 'ready', reason: null, warnings: [refusal] },
      node: { isReady: true, conditions: [{ code: 'records-full', effect: 'refuses-jobs', message: refusal }] },
    });
    for (let lock = 0; lock < 20; lock++) await client.acquire(`${lock}`.padEnd(500, 'y'));
    await expect(client.latch('shards', { count: 2 }).countDown('a')).rejects.toMatchObject({ message: refusal });
  });

  test("with peers: 'this-machine', cluster.status() reports a quarantined node, with advice that needs no other node", async () => {
    const first = await embed();
    await first.cluster.settled();
    await first.close();
    writeFileSync(join(options.dataDir, 'raft', 'quarantine'), 'bootstrapped-again\nanother cluster exists\n');
    const client = await embed();
    await pendingBecause(() => client.cluster.status(), /another cluster exists\. Stop all processes/);
  });
});
