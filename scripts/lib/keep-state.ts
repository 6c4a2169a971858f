// The state in the fixtures of a release. packages/lockd/test/support/kept-state.ts looks for it.

import { once } from 'node:events';
import { mkdirSync, mkdtempDisposableSync, readdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { LockClient } from '../../packages/client/src/index.ts';
import { until } from '../../tools/testkit/index.ts';
import { mustRun } from './run.ts';

/** `identity` is off, so that no fixture contains this machine's host name. */
export const SESSION_OPTIONS = { sessionTtl: '1h', identity: false } as const;

const KEPT_LIMITS = { concurrency: 2, rate: 5, per: '1h', rates: { tokens: { rate: 1000, per: '1d' } } } as const;

/** Creates every kind of lock and record, under names that begin with `where`. */
export async function createState(client: LockClient, where: string): Promise<void> {
  const named = (what: string) => `${where}: ${what}`;
  const plain = await client.acquire(named('plain'), { metadata: { where, ключ: 'значение' } });
  await client.acquire(named('plain'), { reentrant: plain });
  await client.acquire(named('shared'), { mode: 'shared' });
  await client.acquire(named('reserved'), { minHold: '1h', lockDelay: '1h' });
  await client.acquire(named('leased'), { lease: '1h' });
  await client.acquire(named('bounded'), { maxHold: '2h' });
  await client.acquireAll([named('a'), named('b'), named('c')]);
  await client.semaphore(named('permits'), { limit: 3 }).acquire();
  await client.once(named('once'), { key: 'first', keep: '1d' }, () => 'done');
  await client.keyed.acquire(named('keyed'), { key: 'the key of this archive', lease: '1h' });
  await client.latch(named('latch'), { count: 2 }).countDown('first');
  const tick = Promise.withResolvers<void>();
  const schedule = client.schedule(named('schedule'), '@every 1s', { maxHold: '1m' }, () => tick.resolve());
  await tick.promise;
  await schedule.stop();
  await createFailedTicks(client, named);
  await createSpread(client, named('spread'));
  await createPausedLimiter(client, named('limiter'));
  client.acquire(named('plain'), { wait: '1h' }).catch(() => {});
  for (let more = 0; more < 50; more += 1) await client.acquire(named(`many ${more}`));
}

/** Creates a schedule whose item 7 has failed, one for which a rerun has finished that item, and a resumed one. */
async function createFailedTicks(client: LockClient, named: (what: string) => string): Promise<void> {
  for (const name of [named('failed'), named('made up')]) {
    const failure = Promise.withResolvers<unknown>();
    let isBroken = true;
    const charge = (item: number): void => {
      if (isBroken && item === 7) throw Object.assign(new Error('declined'), { code: 'E402' });
    };
    const job = client.schedule(name, '@every 5s', { maxHold: '1m', onError: failure.resolve }, ({ each }) =>
      each('charge', [6, 7], { id: String, key: 'march', keep: '30d' }, charge),
    );
    await failure.promise;
    isBroken = false;
    if (name === named('made up')) await client.rerunSchedule(name, { wait: '1m' });
    await job.stop();
  }
  await client.pauseSchedule(named('schedule'), { for: '1h' });
  await client.resumeSchedule(named('schedule'));
}

async function createSpread(client: LockClient, name: string): Promise<void> {
  const spread = client.spread(name, { items: ['a', 'b/c'] }, (_, { signal }) => once(signal, 'abort'));
  await until('both items run', () => spread.owned.length === 2);
}

async function createPausedLimiter(client: LockClient, name: string): Promise<void> {
  const limiter = client.limiter(name, KEPT_LIMITS);
  await limiter.run({ cost: { tokens: 600 } }, () => {});
  await limiter.pause('1h');
}

/** Writes into `folder` what the release itself reports of the state that was created for each of `wheres`. */
export async function describeState(client: LockClient, wheres: readonly string[], folder: string): Promise<void> {
  const write = (file: string, value: unknown) =>
    writeFileSync(join(folder, file), `${JSON.stringify(value, undefined, 2)}\n`);
  write('names.json', await client.list());
  const latches = wheres.map((where) => `${where}: latch`);
  write('records.json', { latches, schedules: await client.listSchedules(), limits: KEPT_LIMITS });
}

/** Calls `fill` with an empty folder, and packs what it leaves there into the archive `target`. */
export async function keepFolder(target: string, fill: (folder: string) => Promise<void>): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lockd-kept-'));
  await fill(folder.path);
  mkdirSync(dirname(target), { recursive: true });
  // A socket cannot be archived, and `checkouts` has paths of this machine.
  const excluded = ['--exclude=socket', '--exclude=checkouts'];
  await mustRun('tar', ['-czf', target, ...excluded, '-C', folder.path, ...readdirSync(folder.path)]);
}
