import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { HANG_MS, lockd, reservePorts, Subprocess, until, WAIT_MS } from '@lockd/testkit';
import { describe, expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../src/cluster/cluster.ts';
import { Random } from '../../src/random.ts';
import { block, ROOT, readPage } from '../support/pages.ts';
import { withRealCluster } from '../support/real-cluster.ts';

const README = readPage('README.md');
const STANDALONE = readPage('docs/deploy/standalone.md');

// Child processes must run asynchronously. A blocking call would stall this process's proxies between the nodes.
const execute = promisify(execFile);

describe('the README and the guides, as written', () => {
  test('the README’s connect program and the commands for the local cluster work against a running cluster', async () => {
    await withRealCluster(async ({ endpoints }) => {
      // Replace only the addresses in the snippet, because the default ports may be in use.
      const snippet = block(README, 'js', 'connect(').replaceAll(
        /127\.0\.0\.1:710(\d)/g,
        (_, node) => `${endpoints[node - 1]?.replace('ws://', '')}`,
      );
      const file = join(ROOT, `packages/lockd/try-${process.pid}.mjs`);
      writeFileSync(file, snippet);
      try {
        const { stdout } = await execute(process.execPath, [file]);
        expect(stdout).toMatch(/holding invoice:7 with fencing token \d+/);
      } finally {
        rmSync(file);
      }

      const env = { ...process.env, LOCKD_ENDPOINTS: endpoints.join(',') };
      const commands = block(STANDALONE, 'sh', 'lockd.js run').trim().split('\n');
      const said: string[] = [];
      for (const command of commands) {
        const { stdout } = await execute('sh', ['-c', command], { cwd: ROOT, env });
        said.push(stdout);
      }
      expect(said[0]).toMatch(/is the leader in term \d+/);
      expect(said[1]).toMatch(/holding nightly-report with fencing token \d+/);
    });
  });

  test('the README’s first example takes its lock and runs its job', async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'lockd-embedded-'));
    const [port] = await freePorts(1, new Random(process.pid * 37));
    const file = join(ROOT, `packages/lockd/try-${process.pid}.mjs`);
    writeFileSync(
      file,
      block(README, 'js', 'embed(').replace('peers:', `...${JSON.stringify({ port, dataDir })}, peers:`),
    );
    const child = spawn(process.execPath, [file], { stdio: ['ignore', 'pipe', 'inherit'], timeout: WAIT_MS });
    const exited = once(child, 'exit');
    try {
      const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
      expect((await lines.next()).value).toMatch(/^booking with fencing token \d{16}$/);
      expect((await lines.next()).value).toBe('reporting');
    } finally {
      child.kill();
      await exited;
      rmSync(file);
      rmSync(dataDir, { recursive: true });
    }
  });

  test('with the README’s call for three machines, the rest of its first example runs on every instance', {
    tags: 'full',
    timeout: 3 * HANG_MS,
  }, async () => {
    const home = mkdtempSync(join(tmpdir(), 'lockd-laptop-'));
    const first = await reservePorts(103);
    const file = join(ROOT, `packages/lockd/try-${process.pid}.mjs`);
    // Three ports stand in for the three machines.
    const call = block(README, 'js', 'autoInit')
      .replaceAll(/10\.0\.0\.(\d)/g, (_, machine) => `127.0.0.1:${first + Number(machine) - 1}`)
      .replace('peers:', 'port: Number(process.argv[2]), peers:');
    writeFileSync(file, call + block(README, 'js', 'this-machine').replace(/^.*await embed\([^\n]*/s, ''));
    const env = { HOME: home, XDG_STATE_HOME: home, LOCKD_SECRET: 'only-for-a-test-on-this-machine-alone' };
    const instances = [0, 1, 2].map((at) => new Subprocess(process.execPath, [file, `${first + at}`], { env }));
    onTestFinished(async () => {
      await Promise.all(instances.map((instance) => instance.stop()));
      rmSync(file);
      rmSync(home, { recursive: true });
    });
    const tokens = () => instances.flatMap(({ stdout }) => stdout.match(/\d{16}/g) ?? []);
    await until('three bookings', () => tokens().length === 3, 60_000);
    expect(new Set(tokens()).size).toBe(3);
    await until('a report', () => instances.some(({ stdout }) => stdout.includes('reporting')));
  });

  test(
    'the tutorial’s cluster keeps reporting when its leader is killed, and that instance rejoins',
    async () => {
      const home = mkdtempSync(join(tmpdir(), 'lockd-laptop-'));
      const first = await reservePorts(103);
      const ports = [first, first + 1, first + 2];
      const file = join(ROOT, `packages/lockd/try-${process.pid}.mts`);
      writeFileSync(
        file,
        block(readPage('docs/start/tutorial.md'), 'ts', 'autoInit')
          .replace('({ scheduledAt }) => {', '({ scheduledAt, token }) => { console.log(token)')
          .replace('*/5', '*/2'),
      );
      const secret = 'only-for-a-test-on-this-machine-alone';
      const peers = ports.map((port) => `127.0.0.1:${port}`).join();
      const env = { HOME: home, XDG_STATE_HOME: home, LOCKD_PEERS: peers, LOCKD_SECRET: secret };
      const start = (port: number) => new Subprocess(process.execPath, [file, `${port}`], { env });
      const instances = ports.map(start);
      onTestFinished(async () => {
        await Promise.all(instances.map((instance) => instance.stop()));
        rmSync(file);
        rmSync(home, { recursive: true });
      });
      const tokens = () => instances.flatMap(({ stdout }) => stdout.match(/\d{16}/g) ?? []).map(Number);
      const leaderOfThree = async () => {
        const { code, stdout } = await lockd('status', '--check', '--peers', peers, '--secret', secret);
        return code === 0 ? /^(?=.* {2}leader ).*127\.0\.0\.1:(\d+)/m.exec(stdout)?.[1] : undefined;
      };

      await until('a report', () => tokens().length > 0);
      const port = Number(await until('three voters', leaderOfThree, 60_000));
      const leader = instances[port - first] ?? expect.fail(`no instance has port ${port}`);
      leader.child.kill('SIGKILL');
      await leader.exited;
      const last = Math.max(...tokens());
      // The killed leader may still have granted the first of them.
      await until('two more reports', () => tokens().filter((token) => token > last).length >= 2);
      instances.push(start(port));
      await until('three voters again', leaderOfThree);
      expect(new Set(tokens()).size).toBe(tokens().length);
    },
    3 * HANG_MS,
  );

  test('the createNode example in the guide starts a node that grants a lock', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockd-embedded-'));
    const ports = await freePorts(6, new Random(process.pid * 31));
    // Replace only the ports and the data directory in the guide's snippet. The file is written inside the package, so
    // that its imports resolve as they do for a user.
    const written = new Map(['7101', '7102', '7103', '7201', '7202', '7203'].map((port, at) => [port, `${ports[at]}`]));
    const snippet = block(readPage('docs/reference/cluster.md'), 'js', 'createNode')
      .replaceAll(/\b7[12]0[123]\b/g, (port) => written.get(port) as string)
      .replace('/var/lib/lockd', directory);
    const file = join(ROOT, `packages/lockd/try-${process.pid}.mjs`);
    writeFileSync(file, snippet);
    try {
      const { stdout } = await execute(process.execPath, [file]);
      expect(stdout).toMatch(/^holding report with fencing token \d+$/m);
    } finally {
      rmSync(file);
      rmSync(directory, { recursive: true });
    }
  });

  test('the development guide’s test passes in parallel and again, and its reset deletes the data', async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'lockd-embedded-'));
    const [port] = await freePorts(1, new Random(process.pid * 41));
    const file = join(ROOT, `packages/lockd/try-${process.pid}.mjs`);
    const run = (containing: string, copies: number): Promise<unknown> => {
      const snippet = block(readPage('docs/guides/development.md'), 'js', containing);
      writeFileSync(file, snippet.replace(/(embed\(.*) \}\)/, `$1, ...${JSON.stringify({ port, dataDir })} })`));
      expect(readFileSync(file, 'utf8')).toContain(dataDir);
      return Promise.all(Array.from({ length: copies }, () => execute(process.execPath, [file])));
    };
    try {
      await run('node:test', 3);
      await run('node:test', 1);
      await run('rm(dataDir', 1);
      expect(existsSync(dataDir)).toBe(false);
    } finally {
      rmSync(file);
      rmSync(dataDir, { recursive: true, force: true });
    }
  });

  test('the example tests in docs/guides/testing.md pass as written', async () => {
    const file = join(ROOT, `packages/lockd/try-${process.pid}.test.mjs`);
    const page = readPage('docs/guides/testing.md');
    writeFileSync(file, block(page, 'js', 'testCluster'));
    try {
      const { stdout } = await execute(process.execPath, ['--test-reporter=tap', file]);
      expect(stdout).toMatch(/^# pass 2$/m);
      writeFileSync(file, block(page, 'js', 'remind'));
      await execute(process.execPath, [file]);
      writeFileSync(file, block(page, 'js', 'scheduleInvoices'));
      expect((await execute(process.execPath, ['--test-reporter=tap', file])).stdout).toMatch(/^# pass 1$/m);
    } finally {
      rmSync(file);
    }
  });

  test('the crash test in docs/guides/testing.md passes, and fails without its idempotency key', async () => {
    const file = join(ROOT, `packages/lockd/try-${process.pid}.test.mjs`);
    onTestFinished(() => rmSync(file));
    const run = (source: string) => {
      writeFileSync(file, source);
      return execute(process.execPath, ['--test-reporter=tap', file]);
    };
    const source = block(readPage('docs/guides/testing.md'), 'js', 'cluster.crash');
    expect((await run(source)).stdout).toMatch(/^# pass 1$/m);
    await expect(run(source.replace('charge(id, idempotencyKey)', 'charge(id)'))).rejects.toMatchObject({
      stdout: expect.stringContaining('crash at step 2'),
    });
  });
});
