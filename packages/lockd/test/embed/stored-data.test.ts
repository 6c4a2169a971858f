import { join } from 'node:path';
import { freePorts, until } from '@lockd/testkit';
import { describe, test } from 'vitest';
import type { EmbedOptions } from '../../src/index.ts';
import { builtPackage } from '../support/embedded.ts';
import { archivesIn, expectLocks, expectRecords, unpack } from '../support/kept-state.ts';
import { processWarnings } from './helpers.ts';

/** The options with which `scripts/lib/keep-embedded-instance.ts` has created each kind of data directory. */
const MODES: Readonly<Record<string, (port: number) => EmbedOptions>> = {
  'this-machine': () => ({ peers: 'this-machine' }),
  member: (port) => ({
    peers: [`127.0.0.1:${port}`],
    host: '127.0.0.1',
    secret: 'the-secret-of-this-archive-is-public',
    minVoters: 1,
  }),
};

describe.each(Object.entries(MODES))('the data directory of a killed application (%s)', (mode, optionsFor) => {
  const folder = new URL(`data/${mode}/`, import.meta.url);

  test.for(archivesIn(folder))('%s opens with all its locks and records, also after a restart', async (file) => {
    processWarnings();
    const kept = unpack(new URL(file, folder));
    const { embed } = await builtPackage();
    const [port = 0] = await freePorts(1);
    for (let start = 0; start < 2; start++) {
      const locks = await embed({ ...optionsFor(port), port, dataDir: join(kept.folder, 'data') });
      try {
        await until('it is ready', async () => (await locks.cluster.status()).state === 'ready');
        await expectLocks(locks, kept);
        await expectRecords(locks, kept);
      } finally {
        await locks.close({ handover: 0 });
      }
    }
  });
});
