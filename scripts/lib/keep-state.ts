// The state in the fixtures of a release. packages/lockd/test/support/kept-state.ts looks for it.

import { mkdirSync, mkdtempDisposableSync, readdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { LockClient } from '../../packages/client/src/index.ts';
import { mustRun } from './run.ts';

/** `identity` is off, so that no fixture contains this machine's host name. */
export const SESSION_OPTIONS = { sessionTtl: '1h', identity: false } as const;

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
  client.acquire(named('plain'), { wait: '1h' }).catch(() => {});
  for (let more = 0; more < 50; more += 1) await client.acquire(named(`many ${more}`));
}

/** Writes into `folder` what the release itself reports of the state that was created for each of `wheres`. */
export async function describeState(client: LockClient, wheres: readonly string[], folder: string): Promise<void> {
  const write = (file: string, value: unknown) =>
    writeFileSync(join(folder, file), `${JSON.stringify(value, undefined, 2)}\n`);
  write('names.json', await client.list());
  write('records.json', { latches: wheres.map((where) => `${where}: latch`), schedules: await client.listSchedules() });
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
