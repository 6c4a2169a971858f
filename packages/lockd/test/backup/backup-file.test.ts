import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import {
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { ContentHash } from '@lockd/raft/node';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type BackupHeader, openBackup, writeBackup } from '../../src/backup/backup-file.ts';
import { readSource } from '../../src/backup/recovery-source.ts';

const CONTENT = Buffer.from('what a node knows '.repeat(1000));

let directory: string;
let file: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'lockd-backup-'));
  file = join(directory, 'backup');
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

function headerOf(content: Uint8Array): BackupHeader {
  const hash = new ContentHash();
  hash.update(content);
  const about = { clusterId: 'c', index: 7, term: 2, madeMs: 5, node: 'n1', version: '1.2.3' };
  return { ...about, byteLength: content.length, contentHash: hash.value() };
}

const write = (path: string, header: BackupHeader, chunks: AsyncIterable<Uint8Array>) =>
  writeBackup(path, header, chunks);

async function* inPieces(content: Uint8Array): AsyncGenerator<Uint8Array, void, void> {
  for (let from = 0; from < content.length; from += 1000) yield content.subarray(from, from + 1000);
}

test('a backup file reads back with the header and content that were written, and only its owner can read it', async () => {
  await write(file, headerOf(CONTENT), inPieces(CONTENT));
  const { header, snapshot } = await openBackup(file);
  expect(header).toEqual(headerOf(CONTENT));
  expect(Buffer.from(await snapshot.read(0, CONTENT.length + 5)).equals(CONTENT)).toBe(true);
  expect(Buffer.from(await snapshot.read(CONTENT.length - 3, 10)).length).toBe(3);
  await snapshot.close();
  expect(statSync(file).mode & 0o077).toBe(0);
});

test('a backup download that does not match its checksum leaves the previous backup file unchanged', async () => {
  writeFileSync(file, 'the last one');
  for (const content of [CONTENT.subarray(5), Buffer.concat([CONTENT, CONTENT])])
    await expect(write(file, headerOf(CONTENT), inPieces(content))).rejects.toThrow('does not match the checksum');
  expect(readFileSync(file, 'utf8')).toBe('the last one');
  expect(readdirSync(directory)).toEqual(['backup']);
});

test('a backup replaces one of its own cluster, and keeps one of another', async () => {
  const of = (clusterId: string, index: number) =>
    write(file, { ...headerOf(CONTENT), clusterId, index }, inPieces(CONTENT));
  expect([await of('lost', 1), await of('lost', 2), await of('new', 3)]).toEqual([
    undefined,
    undefined,
    `${file}.lost`,
  ]);
  expect(await of('new', 4)).toBeUndefined();
  const indexes = [];
  for (const name of readdirSync(directory)) {
    const { header, snapshot } = await openBackup(join(directory, name));
    await snapshot.close();
    indexes.push([name, header.index]);
  }
  expect(indexes).toEqual([
    ['backup', 4],
    ['backup.lost', 2],
  ]);
});

test('two concurrent writes to the same path leave one intact backup', async () => {
  const others = Buffer.from('what another node knows '.repeat(900));
  let isOtherDone = false;
  async function* afterTheOther(): AsyncGenerator<Uint8Array, void, void> {
    yield CONTENT.subarray(0, 1000);
    await write(file, headerOf(others), inPieces(others));
    isOtherDone = true;
    yield CONTENT.subarray(1000);
  }
  await write(file, headerOf(CONTENT), afterTheOther());
  expect(isOtherDone).toBe(true);
  const { header, snapshot } = await openBackup(file);
  await snapshot.close();
  expect(header).toEqual(headerOf(CONTENT));
  expect(readdirSync(directory)).toEqual(['backup']);
});

test('a backup to a symbolic link is written to the link’s target, and keeps the link', async () => {
  const disk = join(directory, 'disk');
  mkdirSync(disk);
  symlinkSync('disk/newest', file);
  symlinkSync('locks', join(disk, 'newest'));
  // In the first round, the link's target does not exist yet.
  for (const content of [CONTENT, Buffer.from('later')]) {
    await write(file, headerOf(content), inPieces(content));
    expect(statSync(join(disk, 'locks')).size).toBeGreaterThan(content.length);
  }
  expect(lstatSync(file).isSymbolicLink()).toBe(true);
  expect([readdirSync(directory).sort(), readdirSync(disk).sort()]).toEqual([
    ['backup', 'disk'],
    ['locks', 'newest'],
  ]);
});

test.skipIf(process.platform === 'win32')(
  'a backup to a directory, a missing directory or a socket is refused',
  async () => {
    await expect(write(directory, headerOf(CONTENT), inPieces(CONTENT))).rejects.toThrow('it is a directory');
    const nowhere = join(directory, 'absent', 'backup');
    await expect(write(nowhere, headerOf(CONTENT), inPieces(CONTENT))).rejects.toThrow(/no directory .*absent$/);
    const server = createServer().listen(file);
    await once(server, 'listening');
    await expect(write(file, headerOf(CONTENT), inPieces(CONTENT))).rejects.toThrow('it is a device or pipe');
    expect(statSync(file).isSocket()).toBe(true);
    server.close();
  },
);

test('openBackup() rejects a backup file with a changed byte, a truncation or extra bytes, and names the problem', async () => {
  const small = Buffer.from('small');
  await write(file, headerOf(small), inPieces(small));
  const whole = readFileSync(file);
  for (let at = 0; at < whole.length; at++) {
    const changed = Buffer.from(whole);
    changed[at] = (changed[at] as number) ^ 1;
    writeFileSync(file, changed);
    await expect(openBackup(file), `byte ${at} changed`).rejects.toThrow(/damaged|not a lockd backup|later version/);
    writeFileSync(file, whole.subarray(0, at));
    await expect(openBackup(file), `cut at ${at}`).rejects.toThrow(/damaged|incomplete|not a lockd backup/);
  }
  writeFileSync(file, Buffer.concat([whole, whole]));
  await expect(openBackup(file)).rejects.toThrow('incomplete');
});

test('a compressed backup, and `-` for stdin, are refused with the advice to use a plain file', async () => {
  await write(file, headerOf(CONTENT), inPieces(CONTENT));
  writeFileSync(file, gzipSync(readFileSync(file)));
  await expect(readSource(file)).rejects.toThrow('unpack it into a plain file');
  await expect(readSource(join(directory, '-'))).rejects.toThrow('into a plain file');
});

test.skipIf(process.platform === 'win32')('a pipe is refused without waiting for its writer', async () => {
  execFileSync('mkfifo', [file]);
  await expect(readSource(file)).rejects.toThrow(/is a pipe or device.*into a plain file/);
});
