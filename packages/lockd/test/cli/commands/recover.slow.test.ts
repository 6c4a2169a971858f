import { execFile, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect } from '@lockd/client';
import { freePorts, LOCKD_BIN, lockd, runCli, until } from '@lockd/testkit';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { LockNode } from '../../../src/node/lock-node.ts';

const VOLUME_KB = 64;
/** The user `nobody` on most systems. */
const SERVICE_USER = 65_534;

let directory: string;
let peer: string;
let node: LockNode | undefined;
let endpoint: string;
const at = (name: string): string => join(directory, name);

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'lockd-recover-'));
  const [port] = await freePorts(1);
  peer = `127.0.0.1:${port}`;
  node = await start('n1');
  endpoint = node.clientUrl;
  const client = await connect({ endpoints: [endpoint] });
  await client.acquire('held');
  await client.once('nightly', { key: 'monday', keep: '1d' }, () => undefined);
  const { code, stderr } = await lockd('backup', at('backup'), '--endpoints', endpoint);
  if (code !== 0) throw new Error(stderr);
  await client.close();
});
afterAll(async () => {
  await node?.stop();
  rmSync(directory, { recursive: true, force: true });
});

async function start(dataDir: string): Promise<LockNode> {
  const started = await LockNode.start({
    ...{ name: 'n1', dataDir: at(dataDir), listenClient: { host: '127.0.0.1', port: 0 } },
    listenPeer: { host: '127.0.0.1', port: Number(peer.split(':')[1]) },
    initialCluster: new Map([['n1', peer]]),
  });
  await until('it serves', () => started.isServing || undefined);
  return started;
}

/**
 * Runs `lockd recover` with `--force`, which skips the check for running nodes. The pseudo-flag `--asking` omits it.
 */
const recover = (source: string, dataDir: string, ...more: string[]) =>
  lockd(
    ...['recover', source, '--name', 'n1', '--data-dir', dataDir, '--initial-cluster', `n1=${peer}`],
    ...['--pause', '0', ...(more.includes('--asking') ? [] : ['--force'])],
    ...more.filter((flag) => flag !== '--asking'),
  );

describe('lockd backup and recover (built package)', () => {
  test('lockd backup --inspect prints a summary of a backup file', async () => {
    const { code, stdout } = await lockd('backup', '--inspect', at('backup'), '-o', 'json');
    expect(code).toBe(0);
    expect(JSON.parse(stdout)).toMatchObject({ sessions: 1, held: 1, completions: 1, members: ['n1'], node: 'n1' });
    expect((await lockd('backup', '--inspect', at('backup'))).stdout).toMatch(
      /^The backup .* is intact: .*\n.* at level .*\n.*1 lock held.*\n.*\nIt can be recovered/,
    );
  });

  test('lockd backup can write to a pipe, and fails if the reader exits early', async () => {
    const sh = (script: string) =>
      promisify(execFile)('bash', ['-c', script, process.execPath, LOCKD_BIN, at('piped')]);
    const command = `"$0" "$1" backup - --endpoints ${endpoint}`;
    const { stderr } = await sh(`set -o pipefail; ${command} | cat > "$2"`);
    expect(stderr).toMatch(/^the backup contains the state up to entry \d+/);
    expect((await lockd('backup', '--inspect', at('piped'))).code).toBe(0);
    const cut = await sh(`exec 3> >(true); wait $!; ${command} >&3; echo $?`);
    expect(cut).toEqual({ stdout: '1\n', stderr: expect.stringContaining('not a complete backup') as string });
  });

  test('lockd backup fails if only the last byte does not fit into the file that stdout is redirected to', async () => {
    const script = `ulimit -f 64; "$0" "$1" backup - --endpoints ${endpoint} >> "$2"; echo $?`;
    const append = () => promisify(execFile)('bash', ['-c', script, process.execPath, LOCKD_BIN, at('appended')]);
    expect((await append()).stdout).toBe('0\n');
    expect((await lockd('backup', '--inspect', at('appended'))).code).toBe(0);
    writeFileSync(at('appended'), Buffer.alloc(64 * 1024 - statSync(at('appended')).size + 1));
    expect(await append()).toEqual({ stdout: '1\n', stderr: expect.stringContaining('not a complete') as string });
  });

  test('lockd recover rejects invalid input with a one-line error, and changes nothing', async () => {
    const whole = readFileSync(at('backup'));
    writeFileSync(at('cut'), whole.subarray(0, -5));
    writeFileSync(at('foreign'), 'PK\x03\x04');
    mkdirSync(at('empty'));
    const cases: readonly (readonly [source: string, words: string, code: number, ...more: string[]])[] = [
      ['absent', 'does not exist', 73],
      ['cut', 'is incomplete', 73],
      ['foreign', 'is not a lockd backup', 73],
      ['empty', 'contains no node data', 73],
      ['n1', 'is in use: stop the node that uses it first', 73],
      ['backup', 'n1 at ws://127.0.0.1:', 1, '--asking'],
      ['backup', '--above 5x: expected a fencing token', 64, '--above', '5x'],
      ['backup', '--initial-cluster does not include n9', 64, '--name', 'n9'],
    ];
    const before = readdirSync(directory).sort();
    for (const [source, words, code, ...more] of cases) {
      const refused = await recover(at(source), at('new/n1'), ...more);
      expect(refused, `from ${source}`).toMatchObject({ code, stdout: '', stderr: expect.stringContaining(words) });
      expect(refused.stderr.split('\n'), 'one line').toHaveLength(2);
    }
    expect(await recover(at('backup'), at('n1'))).toMatchObject({
      code: 73,
      stderr: expect.stringContaining('contains the data of a node'),
    });
    expect(readdirSync(directory).sort()).toEqual(before);
  });

  test('lockd backup and lockd recover report a full disk, and leave no files behind', async ({ skip }) => {
    const volume = at('volume');
    mkdirSync(volume);
    const isMounted =
      process.platform === 'linux' &&
      spawnSync('mount', ['-t', 'tmpfs', '-o', `size=${VOLUME_KB}k`, 'tmpfs', volume]).status === 0;
    skip(!isMounted, 'a small tmpfs cannot be mounted here');
    try {
      writeFileSync(join(volume, 'earlier'), 'the last backup');
      writeFileSync(join(volume, 'ballast'), Buffer.alloc((VOLUME_KB - 4) * 1024));
      const backup = await lockd('backup', join(volume, 'earlier'), '--endpoints', endpoint);
      expect(backup).toMatchObject({ code: 1, stderr: expect.stringContaining('the disk is full') });
      expect(readFileSync(join(volume, 'earlier'), 'utf8')).toBe('the last backup');
      const recovered = await recover(at('backup'), join(volume, 'data/n1'));
      expect(recovered).toMatchObject({ code: 73, stderr: expect.stringContaining('the disk is full') });
      expect(readdirSync(volume).sort()).toEqual(['ballast', 'earlier']);
    } finally {
      spawnSync('umount', ['-l', volume]);
    }
  });

  test('lockd recover names the folder to delete if the disk fails after the log is in place', async () => {
    // After an I/O error, a file system can turn read-only, so that the log cannot be taken back.
    const failingDisk = `
      import fs from 'node:fs';
      import { syncBuiltinESMExports } from 'node:module';
      const { open, rename } = fs.promises;
      const isInPlace = () => fs.existsSync(${JSON.stringify(at('faulty/disk/raft'))});
      const fail = (code) => Promise.reject(Object.assign(new Error(code), { code }));
      fs.promises.open = (...args) => (isInPlace() ? fail('EIO') : open(...args));
      fs.promises.rename = (...args) => (isInPlace() ? fail('EROFS') : rename(...args));
      syncBuiltinESMExports();`;
    const target = ['--name', 'n1', '--data-dir', at('faulty/disk'), '--initial-cluster', `n1=${peer}`];
    const nodeFlags = ['--import', `data:text/javascript,${encodeURIComponent(failingDisk)}`];
    const failed = await runCli(['recover', at('backup'), ...target, '--pause', '0', '--force'], {}, { nodeFlags });
    expect(failed.stderr).toContain('is unfinished: EIO. Do not start a node there');
    expect(failed.stderr).toContain(`delete ${at('faulty/disk/raft')},`);
    expect(failed.code).toBe(73);
    rmSync(at('faulty/disk/raft'), { recursive: true });
    expect(await recover(at('backup'), at('faulty/disk'))).toMatchObject({ code: 0 });
  });

  test("lockd recover exits with 73 if it cannot write the cluster ID of 'this-machine'", async () => {
    mkdirSync(at('faulty/one/cluster-id'), { recursive: true });
    const target = [
      '--name',
      'this-machine',
      '--data-dir',
      at('faulty/one'),
      '--initial-cluster',
      `this-machine=${peer}`,
    ];
    const recoverOne = () => lockd('recover', at('backup'), ...target, '--pause', '0', '--force');
    expect(await recoverOne()).toMatchObject({ code: 73, stderr: expect.stringContaining('is unfinished') as string });
    for (const name of ['faulty/one/cluster-id', 'faulty/one/raft']) rmSync(at(name), { recursive: true });
    expect(await recoverOne()).toMatchObject({ code: 0 });
  });

  test('lockd recover succeeds on a disk that an interrupted recovery has filled', async ({ skip }) => {
    const volume = at('filled');
    mkdirSync(volume);
    const isMounted =
      process.platform === 'linux' &&
      spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', volume]).status === 0;
    skip(!isMounted, 'a small tmpfs cannot be mounted here');
    try {
      const log = join(volume, `unfinished-recovery-${randomUUID()}`, 'raft');
      mkdirSync(log, { recursive: true });
      writeFileSync(join(log, 'snapshot.tmp'), Buffer.alloc(1024 * 1024));
      expect(await recover(at('backup'), volume)).toMatchObject({ code: 0 });
      expect(readdirSync(volume)).toEqual(['raft']);
    } finally {
      spawnSync('umount', [volume]);
    }
  });

  test('lockd recover gives larger fencing tokens each time, also when it recovers an already recovered cluster', async () => {
    await node?.stop();
    const inspected = await lockd('backup', '--inspect', at('n1'), '-o', 'json');
    expect(inspected, 'a directory is no backup').toMatchObject({ code: 64, stdout: '' });
    for (const wrong of [at('n1/raft'), directory]) {
      const stderr = expect.stringMatching(/data(?: directory:|-dir) \S*\/n1\b/) as string;
      expect(await lockd('verify', '--data-dir', wrong, '-o', 'json')).toMatchObject({ code: 64, stdout: '', stderr });
      expect(await recover(wrong, at('second'))).toMatchObject({ code: 73, stdout: '', stderr });
    }
    expect(await lockd('verify', '--data-dir', at('backup'))).toMatchObject({
      ...{ code: 64, stdout: '' },
      stderr: expect.stringContaining('backup is not a directory') as string,
    });
    let largest = 0;
    for (const [source, target] of [
      ['n1', 'second'],
      ['second', 'third'],
    ] as const) {
      const { code, stdout, stderr } = await recover(at(source), at(target));
      expect(stderr).toBe('');
      expect(code).toBe(0);
      expect(stdout).toMatch(/Assumption: .*\nWarning: .*TTL of 15 s/);
      expect(existsSync(at(source))).toBe(true);
      node = await start(target);
      const client = await connect({ endpoints: [node.clientUrl] });
      const { token } = await client.acquire('held', { wait: 0 });
      expect(token).toBeGreaterThan(largest);
      largest = token;
      expect((await client.once('nightly', { key: 'monday', keep: '1d' }, () => undefined)).ran).toBe(false);
      await client.close();
      await node.stop();
    }
    node = undefined;
  });

  test('lockd recover run as root gives the new data directory the same owner as the source', async ({ skip }) => {
    skip(process.getuid?.() !== 0, 'only root can work for another user');
    const inside = (name: string): string[] =>
      readdirSync(at(name), { recursive: true, encoding: 'utf8' }).map((file) => join(at(name), file));
    await node?.stop();
    node = undefined;
    chmodSync(directory, 0o755);
    for (const path of [at('n1'), ...inside('n1')]) chownSync(path, SERVICE_USER, SERVICE_USER);
    expect((await lockd('verify', '--data-dir', at('n1'))).code).toBe(0);
    expect((await recover(at('n1'), at('for/another/user'))).code).toBe(0);
    const strange = [...inside('n1'), ...inside('for')].filter((path) => statSync(path).uid !== SERVICE_USER);
    expect(strange).toEqual([]);
  });
});
