/**
 * Entry point of an application process in the benchmarks of `embed()`. On SIGINT, the process closes its client and
 * exits. If it holds a lock for the whole run (`isWitness`), it first verifies that lock. On SIGUSR2, it stops using
 * the lock that all processes share, so that it can be killed without blocking the others. On SIGHUP, it starts a
 * schedule.
 */
import { readFileSync } from 'node:fs';
import type * as sdk from '@lockd/client';
import type { LockClient } from '@lockd/client';
import type * as lockd from 'lockd';
import { pause } from '../processes/children.ts';
import type { ApplicationSettings } from './application.ts';
import { ANCHOR_NAME, historyWriter, SHARED_NAME } from './history.ts';

const HOLD_MS = 1;
/** Pause between releasing a lock and acquiring it again. The measured gaps between grants include this pause. */
const PAUSE_MS = 20;

const settings = JSON.parse(process.env['BENCH_APPLICATION'] ?? '') as ApplicationSettings;
const record = historyWriter(settings.history);
let isStopping = false;
let isWithdrawn = false;

function fail(error: unknown): never {
  record({ type: 'error', message: String(error) });
  console.error(error);
  process.exit(1);
}

async function open(): Promise<LockClient> {
  const { library, peersFile, secret, isEmbedded, port, dataDir, minVoters, sessionTtl } = settings;
  const list = (): string[] => readFileSync(peersFile ?? '', 'utf8').split(',');
  if (!isEmbedded) {
    const { connect } = (await import(`${library}client.js`)) as typeof sdk;
    return connect({ endpoints: list, secret });
  }
  const { embed, createLogger } = (await import(`${library}index.js`)) as typeof lockd;
  const log = createLogger({ level: 'info', format: 'human', write: (line) => process.stderr.write(line) });
  const peers = peersFile === undefined ? 'this-machine' : list;
  const locks = await embed({ peers, secret, host: '127.0.0.1', port, dataDir, minVoters, sessionTtl, log });
  // Wait until the cluster is ready. The first instances start before the benchmark runs `lockd init`.
  while ((await locks.cluster.settled()) !== 'ready') await pause(100);
  return locks;
}

async function work(locks: LockClient, name: string, isOver: () => boolean): Promise<void> {
  while (!isOver()) {
    await locks.withLock(name, { wait: '30s' }, async ({ token }) => {
      record({ type: 'grant', name, token });
      await pause(HOLD_MS);
      record({ type: 'release', name, token });
    });
    await pause(PAUSE_MS);
  }
}

async function main(): Promise<void> {
  const locks = await open();
  locks.on('lost', () => fail('it has lost its session'));
  const anchor = settings.isWitness ? await locks.acquire(ANCHOR_NAME) : undefined;
  const names = settings.isLoaded
    ? [
        work(locks, `own/${process.pid}`, () => isStopping),
        work(locks, SHARED_NAME, () => isStopping || isWithdrawn).then(() => record({ type: 'withdrawn' })),
      ]
    : [];
  const working = Promise.all(names).catch(fail);

  async function stop(): Promise<void> {
    isStopping = true;
    await working;
    if (anchor !== undefined) {
      const { holders } = await locks.inspect(ANCHOR_NAME);
      if (!anchor.held || holders[0]?.token !== anchor.token) fail('it has lost the lock that it held throughout');
      record({ type: 'verified' });
    }
    await locks.close();
    process.exit(0);
  }

  process.on('SIGINT', () => void stop().catch(fail));
  process.on('SIGUSR2', () => {
    isWithdrawn = true;
  });
  process.on('SIGHUP', () => locks.schedule('tick', '* * * * * *', () => record({ type: 'tick' })));
  process.on('warning', ({ code, message }: NodeJS.ErrnoException) => {
    if (code === 'LOCKD_HANDOVER_FAILED') record({ type: 'error', message });
  });
  // This timer keeps the process alive, which an idle `embed()` client does not do.
  setInterval(() => {}, 3_600_000);
  console.log('ready');
  process.send?.('ready');
}

main().catch(fail);
