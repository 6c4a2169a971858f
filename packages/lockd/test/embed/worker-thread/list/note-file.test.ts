import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openNote } from '../../../../src/embed/worker-thread/list/note-file.ts';
import { lockdDirectoryIn } from '../../../../src/storage/places.ts';
import { silentLogger } from '../../../../src/support/log.ts';

function temporaryFolder(): string {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'lockd-note-')));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

const open = (home: string | undefined, dataDir: string, host = '::1', port = 7101) =>
  openNote({ home, dataDir, address: { host, port } }, silentLogger);

async function noted() {
  const home = temporaryFolder();
  const dataDir = join(home, 'old');
  mkdirSync(join(dataDir, 'member'), { recursive: true });
  const uses = [{ id: 'one', firstIndex: 1, name: null, dataDir }];
  await (await open(home, dataDir))?.write?.(uses);
  return { home, dataDir, uses, folder: join(lockdDirectoryIn(home), 'last-cluster') };
}

test('instances that share a home directory have a note for each address', async () => {
  const { home, dataDir, uses } = await noted();
  expect(await open(home, dataDir)).toMatchObject({ uses, hasDataElsewhere: false });
  expect((await open(home, dataDir, '::1', 7102))?.uses).toEqual([]);
  expect((await open(home, dataDir, '::2'))?.uses).toEqual([]);
});

test('the old path has data after a copy, but not after a move, whatever remains there', async () => {
  const { home, dataDir } = await noted();
  const [copy, moved] = [join(home, 'copy'), join(home, 'moved')];
  cpSync(dataDir, copy, { recursive: true });
  expect((await open(home, copy))?.hasDataElsewhere).toBe(true);
  renameSync(dataDir, moved);
  mkdirSync(dataDir);
  expect((await open(home, moved))?.hasDataElsewhere).toBe(false);
  rmSync(dataDir, { recursive: true });
  symlinkSync(moved, dataDir, 'junction');
  expect((await open(home, moved))?.hasDataElsewhere).toBe(false);
});

test('a temporary directory gets no note, also if the home directory is another temporary one', async () => {
  const home = temporaryFolder();
  expect(await open(home, temporaryFolder())).toBeUndefined();
  expect(readdirSync(home)).toEqual([]);
});

test.each(['', '{}', '[null]', '[{"id":"one","dataDir":1,"firstIndex":1}]'])(
  'the note %j counts as empty',
  async (text) => {
    const { home, dataDir, folder } = await noted();
    for (const name of readdirSync(folder)) writeFileSync(join(folder, name), text);
    expect((await open(home, dataDir))?.uses).toEqual([]);
  },
);

test('a missing home directory and a failed write are no errors', async () => {
  const { home, dataDir, folder, uses } = await noted();
  for (const missing of [undefined, join(home, 'missing')]) expect(await open(missing, dataDir)).toBeUndefined();
  const note = (await open(home, dataDir)) ?? expect.unreachable();
  rmSync(folder, { recursive: true });
  await expect(note.write?.(uses)).resolves.toBeUndefined();
});

test('a read-only note is read, but not written', async () => {
  const { home, dataDir, folder, uses } = await noted();
  chmodSync(folder, 0o500);
  const note = await open(home, dataDir);
  chmodSync(folder, 0o700);
  const ignoresModes = (process.geteuid?.() ?? 0) === 0;
  expect([note?.uses, note?.write !== undefined]).toEqual([uses, ignoresModes]);
});
