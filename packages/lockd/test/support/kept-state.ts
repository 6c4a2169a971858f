/** The archives that `scripts/keep-release.ts` creates, and the checks that a cluster has their state. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { LimiterOptions, LockClient, NameInfo, ScheduleInfo } from '@lockd/client';
import { itemOfMark, ROLE_METADATA, summaryOfMark } from '@lockd/client/protocol';
import { madeUpNameOf, unfinishedNameOf, unfinishedTickOf } from '@lockd/client/schedule-format';
import { expect, onTestFinished } from 'vitest';
import type { LockTable } from '../../src/lock-table/lock-table.ts';

/** Fields of a listing that a restart or the passing of time changes. */
const CHANGING = new Set(['index', 'restMs', 'since', 'isDisconnected']);

interface Records {
  readonly latches: readonly string[];
  readonly schedules: readonly ScheduleInfo[];
  /** The options of its limiters. An archive without them has no failed tick, spread or limiter. */
  readonly limits?: LimiterOptions;
}

/** Returns the file names of the archives in a folder. Throws if there are none. */
export function archivesIn(folder: URL): string[] {
  const files = readdirSync(folder);
  if (files.length === 0) throw new Error(`${folder.href} has no archives`);
  return files;
}

/** An unpacked archive, and what its writer has reported of the state in it. */
export interface KeptState extends Records {
  readonly folder: string;
  /** The locks, with the fields that the writer's listing had. */
  readonly names: readonly NameInfo[];
}

/** Unpacks an archive into a folder that lasts until the end of the test. */
export function unpack(archive: URL): KeptState {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'lockd-kept-')));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  execFileSync('tar', ['-xzf', fileURLToPath(archive), '-C', folder]);
  const withoutChanging = (key: string, value: unknown): unknown => (CHANGING.has(key) ? undefined : value);
  const names = JSON.parse(readFileSync(join(folder, 'names.json'), 'utf8'), withoutChanging) as NameInfo[];
  expect(locksOf({ names }, 'plain')).not.toEqual([]);
  const file = join(folder, 'records.json');
  // An archive without this file has a latch for each keyed lock, and no schedule.
  const records = existsSync(file)
    ? (JSON.parse(readFileSync(file, 'utf8')) as Records)
    : { latches: locksOf({ names }, 'keyed').map(({ name }) => name.replace(/keyed$/, 'latch')), schedules: [] };
  return { folder, names, ...records };
}

/** Returns the locks of one kind, as `scripts/lib/keep-state.ts` names it. */
export function locksOf({ names }: Pick<KeptState, 'names'>, kind: string): NameInfo[] {
  return names.filter(({ name }) => name.endsWith(`: ${kind}`));
}

export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name < b.name ? -1 : 1;
}

/** Checks every holder and waiter, and that the keys of keyed locks still work. */
export async function expectLocks(client: LockClient, kept: KeptState): Promise<void> {
  expect(await client.list()).toMatchObject(kept.names);
  for (const { name, holders } of locksOf(kept, 'keyed')) {
    const extended = await client.keyed.extend(name, 'the key of this archive', '1h');
    expect(extended.token).toBe(holders[0]?.token);
  }
  for (const { name } of locksOf(kept, 'spread')) {
    const labelsOf = async (lock: string) => (await client.inspect(lock)).holders[0]?.metadata ?? {};
    expect(summaryOfMark((await labelsOf(name))[ROLE_METADATA.member])).toMatchObject({ count: 2 });
    const mark = (await labelsOf(`${name}/b/c`))[ROLE_METADATA.item];
    expect(itemOfMark(`${name}/b/c`, mark)).toEqual({ spread: name, id: 'b/c' });
  }
}

/** Checks every holder and waiter in a table that no node runs. */
export function expectLocksInTable(table: LockTable, { names }: KeptState): void {
  const steps = table.list('', names.length + 1, undefined);
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  expect(step.value).toMatchObject(names);
}

/** Checks the records of jobs, latches, schedules and limiters. */
export async function expectRecords(client: LockClient, kept: KeptState): Promise<void> {
  for (const { name } of locksOf(kept, 'plain'))
    expect(await client.once(name.replace(/plain$/, 'once'), { key: 'first', keep: '1d' }, () => {})).toEqual({
      ran: false,
    });
  for (const name of kept.latches)
    expect(await client.latch(name, { count: 2 }).countDown('second'), 'keys still missing').toBe(0);
  if (kept.schedules.length === 0) return;
  // The listing is in the order of states, which change with today's date.
  expect((await client.listSchedules()).toSorted(byName)).toMatchObject(
    kept.schedules.toSorted(byName).map(({ name, pattern, lastSuccess }) => ({ name, pattern, lastSuccess })),
  );
  if (kept.limits === undefined) return;
  for (const { name } of locksOf(kept, 'plain')) {
    const named = (what: string): string => name.replace(/plain$/, what);
    await expectFailedTicks(client, kept, named);
    await expectPausedLimiter(client, named('limiter'), kept.limits);
  }
}

async function expectFailedTicks(client: LockClient, kept: KeptState, named: (what: string) => string): Promise<void> {
  const keysOf = async (name: string) => (await client.inspect(name)).latch?.keys ?? [];
  const firstTickOf = (name: string) => kept.schedules.find((row) => row.name === name)!.ticks.at(-1)!.scheduledAt;
  const [failed, madeUp] = [named('failed'), named('made up')];
  expect(unfinishedTickOf(await keysOf(unfinishedNameOf(failed, firstTickOf(failed))))).toMatchObject({
    items: [{ step: 'charge', name: 'Error', code: 'E402', count: 1, ids: ['7'] }],
  });
  expect(await keysOf(madeUpNameOf(failed, firstTickOf(failed)))).toEqual([]);
  expect(await keysOf(madeUpNameOf(madeUp, firstTickOf(madeUp)))).toEqual(['succeeded']);
  expect(await keysOf(`${named('schedule')}/lockd:resumed`)).toHaveLength(1);
}

async function expectPausedLimiter(client: LockClient, name: string, limits: LimiterOptions): Promise<void> {
  await expect(client.limiter(name, limits).run({ cost: { tokens: 1 }, wait: 0 }, () => {})).rejects.toMatchObject({
    code: 'LOCKD_BUSY',
    message: expect.stringContaining('paused'),
  });
}
