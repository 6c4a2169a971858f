import { cpSync, mkdtempSync, promises, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { lockDirectory } from '@lockd/raft/node';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { HistoryFiles } from '../../../../src/diagnostics/history-files.ts';
import { search, spanLine } from '../../../../src/diagnostics/history-lines.ts';
import { MemberDirectory } from '../../../../src/embed/worker-thread/member/member-directory.ts';
import { realClock } from '../../../../src/support/clock.ts';
import { replaceBuiltin } from '../../helpers.ts';

const cluster = { id: 'x', family: 'x', firstIndex: 10, replaces: null };
let dataDir: string;
let store: MemberDirectory;

beforeEach(async () => {
  dataDir = mkdtempSync(join(tmpdir(), 'lockd-member-'));
  store = new MemberDirectory(dataDir, realClock);
  await store.create({ name: 'old', cluster });
});

afterEach(() => rmSync(dataDir, { recursive: true, force: true }));

test('creating an embedded instance’s Raft data directory moves the old one to member.previous, and discarding it deletes only the new one', async () => {
  await store.create({ name: 'new', cluster });
  expect(await store.read()).toEqual({ name: 'new', cluster });
  await store.discard();
  expect(await store.read()).toBeUndefined();
  expect(readdirSync(dataDir)).toEqual(['member.previous']);
});

test('a data directory that was detected as a copy stays flagged across restarts, until it is replaced', async () => {
  expect(await store.isCopy()).toBe(false);
  await store.markCopy();
  expect(await new MemberDirectory(dataDir, realClock).isCopy()).toBe(true);
  await store.create({ name: 'new', cluster });
  expect(await store.isCopy()).toBe(false);
});

test("an instance's cluster.json survives the deletion of its member directory, and its corruption is reported", async () => {
  expect(await store.readCluster()).toBeUndefined();
  await store.writeCluster(cluster);
  await store.discard();
  expect([await store.read(), await store.readCluster()]).toEqual([undefined, cluster]);
  writeFileSync(join(dataDir, 'cluster.json'), '{');
  await expect(store.readCluster()).rejects.toThrow('cluster.json is corrupt');
});

test('the old member directory is kept if the log of the new one cannot be written', async () => {
  await expect(store.create({ name: 'new', cluster }, () => Promise.reject(new Error('full')))).rejects.toThrow('full');
  expect(await store.read()).toMatchObject({ name: 'old' });
});

test('a new member directory is recovered after a crash just before its final rename', async () => {
  renameSync(store.path, `${store.path}.next`);
  expect(await store.read()).toMatchObject({ name: 'old' });
});

test('a corrupt member.json is reported, not treated as an empty directory', async () => {
  writeFileSync(join(store.path, 'member.json'), '{');
  await expect(store.read()).rejects.toThrow('member.json is missing or corrupt');
});

test('the data directory lock admits only one holder, and can still be taken after its files are corrupted', async () => {
  const unlock = await lockDirectory(dataDir);
  await expect(lockDirectory(dataDir)).rejects.toMatchObject({ code: 'STORAGE_LOCKED' });
  await unlock();
  writeFileSync(join(dataDir, 'log', 'CURRENT'), '');
  await (await lockDirectory(dataDir))();
});

test('the remains of interrupted changes never replace the member directory, or get into a new one', async () => {
  for (const suffix of ['next', 'trash']) cpSync(store.path, `${store.path}.${suffix}`, { recursive: true });
  expect([await store.read(), readdirSync(dataDir)]).toEqual([{ name: 'old', cluster }, ['member']]);
  await store.markCopy();
  renameSync(store.path, `${store.path}.next`);
  await store.create({ name: 'new', cluster });
  expect(await store.isCopy()).toBe(false);
});

test('a first member directory whose log was not completed is not used', async () => {
  await store.discard();
  await expect(store.create({ name: 'new', cluster }, () => Promise.reject(new Error('full')))).rejects.toThrow('full');
  await store.discard();
  expect(await store.read()).toBeUndefined();
});

test('the directory that was last set aside is kept until another one takes its place', async () => {
  await store.create({ name: 'new', cluster });
  await store.setAside();
  await store.setAside();
  renameSync(`${store.path}.previous`, store.path);
  expect(await store.read()).toMatchObject({ name: 'new' });
});

test.each([undefined, { name: '', cluster }, { name: 'a', cluster: {} }])(
  'the member record %j is refused',
  async (record) => {
    const file = join(store.path, 'member.json');
    if (record === undefined) rmSync(file);
    else writeFileSync(file, JSON.stringify(record));
    await expect(store.read()).rejects.toThrow('missing or corrupt');
  },
);

test('each record, rename and mark is synced, so that it survives a power failure', async () => {
  const { open } = promises;
  const synced: string[] = [];
  replaceBuiltin(promises, 'open', async (path: string, flags: string) =>
    Object.assign(await open(path, flags), {
      sync: async () => void synced.push(path === dataDir ? '.' : basename(path)),
    }),
  );
  await store.create({ name: 'new', cluster });
  expect(synced.splice(0)).toEqual(['member.json.tmp', 'member.next', '.', '.']);
  await store.markCopy();
  await store.writeCluster(cluster);
  await store.discard();
  expect(synced).toEqual(['member', 'cluster.json.tmp', '.', '.']);
  expect(readdirSync(dataDir)).toEqual(['cluster.json', 'member.previous']);
});

test('free space excludes the blocks that are reserved for root', async () => {
  replaceBuiltin(promises, 'statfs', async () => ({ bavail: 2, bfree: 3, bsize: 512 }));
  expect(await store.freeBytes()).toBe(1024);
});

test('member.left has the last leaver and its time of leaving, and is never the member', async () => {
  const later = new MemberDirectory(dataDir, { ...realClock, wallMs: () => 1_900_000_000_000 });
  expect(await store.left.read()).toBeUndefined();
  await store.left.keep();
  await store.create({ name: 'new', cluster: { ...cluster, id: 'y' } });
  await later.left.keep();
  expect([await store.read(), readdirSync(dataDir)]).toEqual([undefined, ['member.left']]);
  expect(await store.left.read()).toMatchObject({ cluster: { id: 'y' }, leftAtMs: 1_900_000_000_000 });
  writeFileSync(join(dataDir, 'member.left', 'member.json'), '{');
  await expect(store.left.read()).rejects.toThrow('member.json is corrupt');
  await store.left.discard();
  expect(readdirSync(dataDir)).toEqual([]);
});

const spanAt = (since: number): string => spanLine({ since, until: since + 1 });

/** Returns the starts of the periods that the instance's history covers. */
async function covered(): Promise<number[]> {
  const records = await search(
    store.openHistory(),
    { name: 'a', since: 0, until: 99, limit: 9 },
    undefined,
    () => false,
  );
  return records.covered.map(({ since }) => since);
}

test('the history outlasts the member, and takes in a history inside the member’s directory, as format 3 can have', async () => {
  await new HistoryFiles(store.path).append(spanAt(10));
  await store.prepareHistory('x');
  await store.openHistory().append(spanAt(20));
  await store.discard();
  await store.create({ name: 'new', cluster });
  await new HistoryFiles(store.path).append(spanAt(30));
  await store.prepareHistory('x');
  expect(await covered()).toEqual([10, 20, 30]);
  expect(readdirSync(store.path)).not.toContain('history');
});

test('a missing file in a history inside the member’s directory remains a gap', async () => {
  await store.prepareHistory('x');
  await store.openHistory().append(spanAt(10));
  await new HistoryFiles(store.path).append(spanAt(30));
  renameSync(join(store.path, 'history', '0000000001.jsonl'), join(store.path, 'history', '0000000002.jsonl'));
  await store.prepareHistory('x');
  expect(await covered()).not.toContain(30);
});

test.each([
  ['x', [10]],
  ['y', []],
  [undefined, []],
])('a stored history of family x is prepared for family %s', async (family, expected) => {
  writeFileSync(join(dataDir, 'history-family.json'), '{"family":"x"}\n');
  await store.openHistory().append(spanAt(10));
  await store.prepareHistory(family);
  expect(await covered()).toEqual(expected);
});

test('dropping the history spares the application’s own files in the data directory', async () => {
  await store.openHistory().append(spanAt(10));
  const files = [join(dataDir, 'history', 'orders.csv'), join(dataDir, 'history.json')];
  for (const file of files) writeFileSync(file, 'orders');
  await store.prepareHistory('x');
  expect(await covered()).toEqual([]);
  for (const file of files) expect(readFileSync(file, 'utf8')).toBe('orders');
});
