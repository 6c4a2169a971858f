import fs, { linkSync, mkdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { levelStorage, realClock } from '@lockd/raft/node';
import { expect, onTestFinished, test } from 'vitest';
import { makeDataDirectory } from '../../src/storage/data-directory.ts';
import { giveToOwner, TO_OWNER } from '../../src/storage/directory-owner.ts';
import { replaceBuiltin, temporaryDirectory } from '../embed/helpers.ts';
import { directoryOfUser, foreignIn, skipUnlessRoot } from '../support/other-user.ts';

skipUnlessRoot();

const failingWith = (code: string) => () => {
  throw Object.assign(new Error(code), { code });
};

async function openLog() {
  const dataDir = directoryOfUser();
  const storage = levelStorage(join(dataDir, 'raft'), realClock, { newFiles: TO_OWNER });
  await storage.recover();
  onTestFinished(() => storage.close());
  expect(foreignIn(dataDir)).toEqual([]);
  return { dataDir, storage, addTable: () => writeFileSync(join(dataDir, 'raft/log/000099.ldb'), '') };
}

test("a file that LevelDB creates in the background gets the directory's owner while the log is open", async () => {
  const { dataDir, addTable } = await openLog();
  addTable();
  await expect.poll(() => foreignIn(dataDir)).toEqual([]);
});

test('if the system has no watcher left, such a file gets its owner when the log closes', async () => {
  replaceBuiltin(fs, 'watch', failingWith('EMFILE'));
  const { dataDir, storage, addTable } = await openLog();
  addTable();
  await storage.close();
  expect(foreignIn(dataDir)).toEqual([]);
});

test("no link in the directory gives away one of root's own files", () => {
  const [dataDir, elsewhere] = [directoryOfUser(), temporaryDirectory()];
  const secret = join(elsewhere, 'secret');
  writeFileSync(secret, '');
  const links = join(dataDir, 'links');
  mkdirSync(links);
  symlinkSync(secret, join(links, 'file'));
  symlinkSync(elsewhere, join(links, 'folder'));
  for (const path of [links, join(links, 'folder/secret')]) giveToOwner(path);
  linkSync(secret, join(links, 'hard'));
  giveToOwner(links);
  expect([links, elsewhere, secret].map((path) => statSync(path).uid === 0)).toEqual([false, true, true]);
});

test('root keeps what it could not use as a file of the owner', async () => {
  const dataDir = directoryOfUser();
  replaceBuiltin(fs, 'accessSync', failingWith('EACCES'));
  await makeDataDirectory(dataDir);
  expect(foreignIn(dataDir)).toEqual(['raft']);
});

test("a data directory that root creates in a user's folder stays root's", async () => {
  const home = directoryOfUser();
  await makeDataDirectory(join(home, 'data'));
  expect(foreignIn(home)).toEqual(['data', 'data/raft']);
});
