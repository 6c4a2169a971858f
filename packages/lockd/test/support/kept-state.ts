/** The archives that `scripts/keep-release.mjs` creates, and the checks that a cluster has their state. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { LockClient, NameInfo, ScheduleInfo } from '@lockd/client';
import { expect, onTestFinished } from 'vitest';
import type { LockTable } from '../../src/lock-table/lock-table.ts';

/** Fields of a listing that a restart or the passing of time changes. */
const CHANGING = new Set(['index', 'restMs', 'since', 'isDisconnected']);

interface Records {
  readonly latches: readonly string[];
  readonly schedules: readonly ScheduleInfo[];
}

/** Returns the file names of the archives in a folder. Throws if there are none. */
export function archivesIn(folder: URL): string[] {
  const files = readdirSync(folder);
  if (files.length === 0) throw new Error(`${folder.href} has no archives`);
  return files;
}

/** An archive, unpacked until the end of the test, and what its writer has reported of the state in it. */
export class KeptState {
  readonly folder: string = realpathSync(mkdtempSync(join(tmpdir(), 'lockd-kept-')));
  /** The locks, with the fields that the writer's listing had. */
  readonly names: readonly NameInfo[];
  readonly #records: Records;

  constructor(archive: URL) {
    onTestFinished(() => rmSync(this.folder, { recursive: true, force: true }));
    execFileSync('tar', ['-xzf', fileURLToPath(archive), '-C', this.folder]);
    const withoutChanging = (key: string, value: unknown): unknown => (CHANGING.has(key) ? undefined : value);
    this.names = JSON.parse(readFileSync(join(this.folder, 'names.json'), 'utf8'), withoutChanging) as NameInfo[];
    expect(this.names.length).toBeGreaterThan(50);
    const records = join(this.folder, 'records.json');
    // An archive without this file has a latch for each keyed lock, and no schedule.
    this.#records = existsSync(records)
      ? (JSON.parse(readFileSync(records, 'utf8')) as Records)
      : { latches: this.namesOf('keyed').map((name) => name.replace(/keyed$/, 'latch')), schedules: [] };
  }

  /** Returns the names of the locks of one kind, as `scripts/lib/keep-state.mjs` calls it. */
  namesOf(kind: string): string[] {
    return this.names.map(({ name }) => name).filter((name) => name.endsWith(`: ${kind}`));
  }

  /** Checks every holder and waiter, and that the keys of keyed locks still work. */
  async expectLocks(client: LockClient): Promise<void> {
    expect(await client.list()).toMatchObject(this.names);
    for (const { name, holders } of this.names.filter((row) => this.namesOf('keyed').includes(row.name))) {
      const extended = await client.keyed.extend(name, 'the key of this archive', '1h');
      expect(extended.token).toBe(holders[0]?.token);
    }
  }

  /** Checks every holder and waiter in a table that no node runs. */
  expectInTable(table: LockTable): void {
    const steps = table.list('', this.names.length + 1, undefined);
    let step = steps.next();
    while (step.done !== true) step = steps.next();
    expect(step.value).toMatchObject(this.names);
  }

  /** Checks the records of jobs, latches and schedules. */
  async expectRecords(client: LockClient): Promise<void> {
    for (const name of this.namesOf('plain'))
      expect(await client.once(name.replace(/plain$/, 'once'), { key: 'first' }, () => {})).toEqual({ ran: false });
    for (const name of this.#records.latches)
      expect(await client.latch(name, { count: 2 }).countDown('second'), 'keys still missing').toBe(0);
    if (this.#records.schedules.length === 0) return;
    expect(await client.listSchedules()).toMatchObject(
      this.#records.schedules.map(({ name, pattern, lastSuccess }) => ({ name, pattern, lastSuccess })),
    );
  }
}
