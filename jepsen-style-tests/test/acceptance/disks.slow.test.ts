import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LOCKD_BIN, WAIT_MS, waitFor } from '@lockd/testkit';
import { describe, expect, test } from 'vitest';
import { Cluster } from '../../src/cluster/cluster.ts';
import { Network } from '../../src/cluster/network.ts';
import { DISK_FAULTS, mountSmallVolume } from '../../src/nemesis/disk-faults.ts';
import type { FaultContext } from '../../src/nemesis/fault.ts';
import { Random } from '../../src/random.ts';
import { LockLoad } from '../support/lock-load.ts';

describe('real disks that fail (known bugs 40 and 41)', () => {
  test.each([
    ['disk-error', 'a node stops when a sync fails with EIO, and restarts with all acknowledged data'],
    ['disk-stall', 'grants continue while the disk of the leader stalls'],
    ['disk-hang', 'a node whose disk hangs reports it, and grants continue'],
    ['disk-full', 'a node with a full disk pauses, and resumes once space is freed'],
  ])(
    'a real cluster tolerates the injected disk fault %s (expected behavior: %s)',
    async (kind, _claim) => {
      const fault = DISK_FAULTS.find((candidate) => candidate.kind === kind);
      if (fault === undefined) throw new Error(`unknown fault ${kind}`);
      const directory = mkdtempSync(join(tmpdir(), 'lockd-disks-'));
      const small = mkdtempSync(join(tmpdir(), 'lockd-small-'));
      const volume = kind === 'disk-full' ? mountSmallVolume(small) : undefined;
      const random = Random.split(process.pid, directory);
      const cluster = await Cluster.create(new Network(random), {
        nodes: 3,
        bin: LOCKD_BIN,
        directory,
        random,
        ...(volume === undefined ? {} : { dataDirs: new Map([['n2', join(small, 'n2')]]) }),
      });
      try {
        const context: FaultContext = {
          cluster,
          ttlMs: 30_000,
          victims: () => [],
          holderAtWork: () => Promise.resolve(undefined),
          writesByOthers: () => 0,
          isAtWork: () => false,
          hasFakeClocks: false,
          packets: 'not wanted',
          signal: new AbortController().signal,
          smallVolume: volume === undefined ? undefined : { node: 'n2', directory: small },
        };
        const whyNot = fault.unavailable?.(context);
        if (whyNot !== undefined) {
          process.stdout.write(`skipped ${kind}: ${whyNot}\n`);
          expect(process.env['CI_REQUIRE_ALL']).not.toBe('1');
          return;
        }
        await cluster.start();
        expect(await cluster.waitForHealth(20_000)).toBe(true);
        const endpoints = [...cluster.nodes.values()].map((node) => `ws://127.0.0.1:${node.spec.clientPort}`);
        const load = await LockLoad.start(endpoints, { clients: 3, workers: 6, names: 3 });
        load.mayBeRefused = kind === 'disk-full';
        const outcome = await fault.run(context, random);
        expect(outcome).toMatchObject({ worked: true });
        expect(await cluster.waitForHealth(30_000)).toBe(true);
        expect(await waitFor(() => load.ledger.grants > 0, WAIT_MS), 'the load gets grants').toBe(true);
        await load.stop();
        expect(load.ledger.violations).toEqual([]);
      } finally {
        await cluster.stop();
        volume?.unmount();
        rmSync(directory, { recursive: true, force: true });
        rmSync(small, { recursive: true, force: true });
      }
    },
    240_000,
  );
});
