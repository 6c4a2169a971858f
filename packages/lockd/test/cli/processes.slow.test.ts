import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { connect } from '@lockd/client';
import { freePorts, LOCKD_BIN, LockdProcess, lockd, neighbouringPorts, until } from '@lockd/testkit';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

const TIMEOUT_MS = 240_000;

interface ReadyNode {
  readonly name: string;
  readonly pid: number;
  readonly client: string;
}

interface Status {
  readonly leader: string | null;
  readonly term: number;
  readonly nodes: readonly {
    readonly name: string;
    readonly pid: number | null;
    readonly reachable: boolean;
    readonly role: string | null;
  }[];
}

let directory: string;
beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'lockd-cli-'));
});
afterAll(() => {
  rmSync(directory, { recursive: true, force: true });
});

/** Returns the arguments of `lockd cluster` for free ports, with its data in the folder `dataDir`. */
async function clusterFlags(
  dataDir: string,
  ...more: string[]
): Promise<{ readonly args: readonly string[]; readonly clientPort: number }> {
  // Client and peer ports for up to three nodes.
  const clientPort = await neighbouringPorts(6);
  const peerPort = clientPort + 3;
  const ports = ['--client-port', `${clientPort}`, '--peer-port', `${peerPort}`];
  return { args: ['cluster', '--data-dir', join(directory, dataDir), ...ports, '-o', 'json', ...more], clientPort };
}

describe('lockd start (built package)', { timeout: TIMEOUT_MS }, () => {
  const flags = (name: string, dataDir: string, clientPort: number, peerPort: number, cluster: string): string[] => [
    ...['start', '--name', name, '--data-dir', dataDir],
    ...['--listen-client', `127.0.0.1:${clientPort}`, '--listen-peer', `127.0.0.1:${peerPort}`],
    ...['--initial-cluster', cluster, '-o', 'json'],
  ];

  test('lockd start prints a ready line, keeps other nodes from using its directory or port, and exits with code 0 on SIGTERM', async () => {
    const [clientPort, peerPort] = (await freePorts(2)) as [number, number];
    const node = new LockdProcess(
      flags('n1', join(directory, 'alone'), clientPort, peerPort, `n1=127.0.0.1:${peerPort}`),
    );
    const ready = await node.event('ready');
    expect(ready).toEqual({
      event: 'ready',
      name: 'n1',
      client: `ws://127.0.0.1:${clientPort}`,
      peer: `127.0.0.1:${peerPort}`,
      pid: node.child.pid,
    });

    const [other, otherPeer] = (await freePorts(2)) as [number, number];
    const second = await lockd(...flags('n1', join(directory, 'alone'), other, otherPeer, `n1=127.0.0.1:${otherPeer}`));
    expect([second.code, second.stderr]).toEqual([73, expect.stringMatching(/another process/)]);
    const third = await lockd(
      ...flags('n1', join(directory, 'third'), clientPort, otherPeer, `n1=127.0.0.1:${otherPeer}`),
    );
    expect([third.code, third.stderr]).toEqual([71, expect.stringMatching(new RegExp(`${clientPort}.*in use`))]);

    node.child.kill('SIGTERM');
    expect(await node.ended()).toBe(0);
  });

  test('lockd start takes its name from the config file, not from the LOCKD_NAME that an enclosing lockd run sets', async () => {
    const [clientPort, peerPort] = (await freePorts(2)) as [number, number];
    const config = join(directory, 'node.json');
    writeFileSync(config, JSON.stringify({ name: 'n1', 'initial-cluster': `n1=127.0.0.1:${peerPort}` }));
    const ports = ['--listen-client', `127.0.0.1:${clientPort}`, '--listen-peer', `127.0.0.1:${peerPort}`];
    const underLock = { LOCKD_NAME: 'rolling-restart', LOCKD_TOKEN: '17' };
    const args = ['start', '--config', config, '--data-dir', join(directory, 'locked'), ...ports, '-o', 'json'];
    const node = new LockdProcess(args, underLock);
    expect(await node.event('ready')).toMatchObject({ name: 'n1' });
    node.child.kill('SIGTERM');
    expect(await node.ended()).toBe(0);
  });

  test('lockd start keeps running after its stdout and stderr pipes are closed', async () => {
    const [clientPort, peerPort] = (await freePorts(2)) as [number, number];
    const node = new LockdProcess(
      flags('n1', join(directory, 'unread'), clientPort, peerPort, `n1=127.0.0.1:${peerPort}`),
    );
    await node.event('ready');
    node.child.stderr?.destroy();
    node.child.stdout?.destroy();
    // The node writes to the closed pipe when it becomes leader, and when it stops.
    expect((await lockd('run', '--endpoints', `127.0.0.1:${clientPort}`, 'x', '--', 'true')).code).toBe(0);
    node.child.kill('SIGTERM');
    expect(await node.ended()).toBe(0);
  });

  test('lockd start exits if the IPC channel to its parent process closes during startup', async () => {
    const [clientPort, peerPort] = (await freePorts(2)) as [number, number];
    const args = flags('n1', join(directory, 'orphan'), clientPort, peerPort, `n1=127.0.0.1:${peerPort}`);
    const child = spawn(process.execPath, [LOCKD_BIN, ...args], { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] });
    onTestFinished(() => void child.kill('SIGKILL'));
    child.disconnect();
    expect(await once(child, 'exit')).toEqual([0, null]);
  });

  test('lockd start exits with code 70 on an uncaught exception', async () => {
    const [clientPort, peerPort] = (await freePorts(2)) as [number, number];
    const bug = `process.on('SIGUSR2',()=>{throw(new(Error)('planted'))})`;
    const node = new LockdProcess(
      flags('n1', join(directory, 'bug'), clientPort, peerPort, `n1=127.0.0.1:${peerPort}`),
      {
        NODE_OPTIONS: `--import=data:text/javascript,${bug}`,
      },
    );
    await node.event('ready');
    node.child.kill('SIGUSR2');
    expect([await node.ended(), node.stderr]).toEqual([
      70,
      expect.stringMatching(/please report this bug: Error: planted/),
    ]);
  });

  test('lockd reports the required Node.js version when it runs on an older one', async () => {
    const older = `Object.defineProperty(process,'versions',{value:{node:'20.18.3'}})`;
    const node = new LockdProcess(['--version'], { NODE_OPTIONS: `--import=data:text/javascript,${older}` });
    expect([await node.ended(), node.stderr]).toEqual([64, expect.stringMatching(/26 or later is needed/)]);
  });

  test.skipIf(!existsSync('/dev/full'))(
    'lockd exits with code 1 if it cannot write its output because the disk is full',
    async () => {
      const toFullDisk = '"$0" "$1" --version > /dev/full';
      await expect(promisify(execFile)('sh', ['-c', toFullDisk, process.execPath, LOCKD_BIN])).rejects.toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/^lockd: cannot write the output: ENOSPC/) as string,
      });
    },
  );

  test('lockd start exits with an error that names a missing or invalid setting', async () => {
    const missing = await lockd('start', '--name', 'n1');
    expect([missing.code, missing.stderr]).toEqual([64, expect.stringMatching(/--data-dir/)]);
    const stranger = await lockd(...flags('n9', directory, 1, 2, 'n1=127.0.0.1:2'));
    expect([stranger.code, stranger.stderr]).toEqual([64, expect.stringMatching(/n9 is not one of n1/)]);
    const portless = await lockd(...flags('n1', directory, 1, 2, 'n1=127.0.0.1'));
    expect([portless.code, portless.stderr]).toEqual([
      64,
      expect.stringMatching(/^lockd: --initial-cluster n1.*HOST:PORT/),
    ]);
    const unmounted = join(directory, 'unmounted');
    symlinkSync('/nonexistent/volume', unmounted);
    const nowhere = await lockd(...flags('n1', unmounted, 1, 2, 'n1=127.0.0.1:2'));
    expect([nowhere.code, nowhere.stderr]).toEqual([
      73,
      expect.stringMatching(/^lockd: .*unmounted cannot be created/),
    ]);
    // An unset shell variable gives an empty token, which must not disable authentication.
    const tokenless = await lockd(...flags('n1', directory, 1, 2, 'n1=127.0.0.1:2'), '--client-token', '');
    expect([tokenless.code, tokenless.stderr]).toEqual([64, expect.stringMatching(/--client-token.*is empty/)]);
    const unknown = await lockd('start', '--frobnicate');
    expect([unknown.code, unknown.stderr]).toEqual([64, expect.stringMatching(/--frobnicate/)]);
  });
});

describe('lockd cluster, status and run (built package)', { timeout: TIMEOUT_MS }, () => {
  test('lockd cluster keeps a held lock through a crash of its leader, and fencing tokens keep rising after a restart', async () => {
    const { args, clientPort } = await clusterFlags('three');
    const cluster = new LockdProcess(args);
    try {
      const ready = await cluster.event('ready');
      const nodes = ready['nodes'] as ReadyNode[];
      expect(nodes.map(({ name, client }) => [name, client])).toEqual([
        ['n1', `ws://127.0.0.1:${clientPort}`],
        ['n2', `ws://127.0.0.1:${clientPort + 1}`],
        ['n3', `ws://127.0.0.1:${clientPort + 2}`],
      ]);
      const endpoints = nodes.map((node) => node.client).join(',');
      const status = async (of = endpoints): Promise<Status> =>
        JSON.parse((await lockd('status', '--endpoints', of, '-o', 'json')).stdout) as Status;
      const run = (...more: string[]): ReturnType<typeof lockd> => lockd('run', '--endpoints', endpoints, ...more);

      // One endpoint is enough to discover all nodes.
      expect((await status(nodes[0]?.client)).nodes.map((node) => [node.name, node.reachable, node.pid])).toEqual(
        nodes.map((node) => [node.name, true, node.pid]),
      );
      expect((await lockd(...args)).code).toBe(71);

      const first = await run(
        'job',
        '--',
        process.execPath,
        '-e',
        'console.log(process.env.LOCKD_NAME, process.env.LOCKD_TOKEN); process.exit(7)',
      );
      expect(first.code).toBe(7);
      const [name, token] = first.stdout.trim().split(' ');
      expect(name).toBe('job');

      const started = join(directory, 'started');
      const holder = new LockdProcess([
        'run',
        '--endpoints',
        endpoints,
        'job',
        '--',
        'sh',
        '-c',
        `echo "$LOCKD_TOKEN" > ${started}; exec sleep 600`,
      ]);
      const held = Number(await until('the holder to hold', () => readIfThere(started)));
      expect(held).toBeGreaterThan(Number(token));
      expect((await run('job', '-n', '--', 'true')).code).toBe(1);
      expect((await run('job', '-w', '0.2', '-E', '9', '--', 'true')).code).toBe(9);
      expect(JSON.parse((await lockd('inspect', 'job', '--endpoints', endpoints, '-o', 'json')).stdout)).toMatchObject({
        holders: [{ token: held }],
      });

      // The lock survives a crash of the leader.
      const before = await until('a leader', async () => {
        const now = await status();
        return now.leader !== null && now;
      });
      const leader = nodes.find((node) => node.name === before.leader) as ReadyNode;
      process.kill(leader.pid, 'SIGKILL');
      await cluster.event('node-exited');
      const after = await until('another leader', async () => {
        const now = await status();
        return now.leader !== null && now.leader !== leader.name ? now : undefined;
      });
      expect(after.nodes.find((node) => node.name === leader.name)).toMatchObject({ reachable: false });
      expect(after.term).toBeGreaterThan(before.term);
      expect((await run('job', '-n', '--', 'true')).code).toBe(1);
      holder.child.kill('SIGTERM');
      expect(await holder.ended()).toBe(143);
      const later = await run('job', '--', 'sh', '-c', 'echo $LOCKD_TOKEN');
      expect(Number(later.stdout)).toBeGreaterThan(held);

      cluster.child.kill('SIGTERM');
      expect(await cluster.ended()).toBe(0);
      const none = await lockd('status', '--endpoints', endpoints, '-o', 'json');
      expect(none.code).toBe(69);
      expect((JSON.parse(none.stdout) as Status).leader).toBeNull();

      const again = new LockdProcess(args);
      await again.event('ready');
      const last = await run('job', '--', 'sh', '-c', 'echo $LOCKD_TOKEN');
      expect(Number(last.stdout)).toBeGreaterThan(Number(later.stdout));
      again.child.kill('SIGINT');
      expect(await again.ended()).toBe(0);
    } finally {
      cluster.child.kill('SIGKILL');
    }
  });

  test('after the kill that lockd cluster suggests, it names the new leader, and its dashboards work', async () => {
    const underNpm = { npm_lifecycle_event: 'start', npm_config_user_agent: 'npm/11.0.0' };
    const cluster = new LockdProcess((await clusterFlags('tour', '-o', 'text')).args, underNpm);
    onTestFinished(async () => void (await cluster.stop()));
    const printed = (pattern: RegExp) => until(String(pattern), () => pattern.exec(cluster.stdout) ?? undefined);
    const [, leader, first, suggested] = await printed(/pid (\d+) +\(leader\).*Dashboard: (\S+).*kill -9 (\d+)\n/s);
    expect(suggested).toBe(leader);
    process.kill(Number(leader), 'SIGKILL');
    const [, next, second] = await printed(/is the new leader \(pid (\d+)\).*\nDashboard: (\S+)\n/);
    expect(cluster.stdout).toContain('npm start -- --restart');
    expect((await fetch(String(first))).status).toBe(200);
    process.kill(Number(next), 'SIGKILL');
    await printed(/With 2 of 3 voters down, there is no quorum/);
    expect((await fetch(String(second))).status).toBe(200);
    cluster.child.kill('SIGINT');
    expect(await cluster.ended()).toBe(0);
  });

  test('lockd cluster passes --require on to its nodes but not the preloads of NODE_OPTIONS, while lockd run passes NODE_OPTIONS on', async () => {
    const { args, clientPort } = await clusterFlags('preloads', '--nodes', '1');
    const preload = join(directory, 'preload.cjs');
    writeFileSync(preload, "console.error('preloaded', process.argv[2])");
    const probe = join(directory, 'probe.cjs');
    writeFileSync(probe, "console.error('probed', process.argv[2])");
    const environment = { NODE_OPTIONS: `--require ${preload}` };
    const cluster = new LockdProcess(args, environment, { nodeFlags: ['--require', probe] });
    onTestFinished(() => void cluster.child.kill('SIGKILL'));
    await cluster.event('ready');
    const run = new LockdProcess(
      ['run', '--endpoints', `127.0.0.1:${clientPort}`, 'x', '--', 'printenv', 'NODE_OPTIONS'],
      environment,
    );
    expect([await run.ended(), run.stdout.trim()]).toEqual([0, environment.NODE_OPTIONS]);
    cluster.child.kill('SIGTERM');
    expect([await cluster.ended(), cluster.stderr]).toEqual([0, 'preloaded cluster\nprobed cluster\nprobed start\n']);
  });

  test('lockd cluster reports a data directory that belongs to a cluster with more or fewer nodes than --nodes', async () => {
    const { args } = await clusterFlags('resized', '--nodes', '1');
    const ended = async (cluster: LockdProcess): Promise<string> => {
      await cluster.event('ready');
      cluster.child.kill('SIGTERM');
      expect(await cluster.ended()).toBe(0);
      return cluster.stderr;
    };
    expect(await ended(new LockdProcess(args))).toBe('');
    expect(await ended(new LockdProcess([...args, '--nodes', '2']))).toMatch(
      /not in the cluster: n2; .*resized belongs to a cluster of n1;/,
    );

    const { args: two } = await clusterFlags('shrunk', '--nodes', '2');
    await ended(new LockdProcess(two));
    const one = await lockd(...two, '--nodes', '1');
    expect([one.code, one.stderr]).toEqual([
      69,
      expect.stringMatching(/shrunk belongs to a cluster of n1, n2: start the same number/),
    ]);
  });

  test("lockd run exits with the command's exit code, or with 126 or 127 if the command cannot be started", async () => {
    const { args, clientPort } = await clusterFlags('one', '--nodes', '1');
    const cluster = new LockdProcess(args);
    try {
      const ready = await cluster.event('ready');
      const run = (...more: string[]): ReturnType<typeof lockd> =>
        lockd('run', '--endpoints', `ws://127.0.0.1:${clientPort}`, ...more);
      expect((await run('x', '--', 'sh', '-c', 'kill -9 $$')).code).toBe(137);
      expect((await run('x', '--', '/nonexistent')).code).toBe(127);
      const script = join(directory, 'windows.sh');
      writeFileSync(script, '#!/bin/sh\r\ntrue\r\n', { mode: 0o755 });
      const fromWindows = await run('x', '--', script);
      expect([fromWindows.code, fromWindows.stderr]).toEqual([127, expect.stringMatching(/Windows line endings/)]);
      const throughFile = await run('x', '--', join(process.execPath, 'x'));
      expect([throughFile.code, throughFile.stderr]).toEqual([126, expect.stringMatching(/^lockd: .*ENOTDIR/)]);
      for (const words of [['x'], ['x', 'sh', '-c', 'true'], ['x', 'ls', '-n']]) {
        const unseparated = await run(...words);
        expect([unseparated.code, unseparated.stderr]).toEqual([
          64,
          expect.stringMatching(/separate the command with --/),
        ]);
      }
      expect((await lockd('run', '--endpoints', `127.0.0.1:${clientPort}`, 'x', '--', 'true')).code).toBe(0);
      const [node] = ready['nodes'] as [{ readonly peer: string }];
      const wrongPort = await lockd('member', 'list', '--endpoints', node.peer);
      expect([wrongPort.code, wrongPort.stderr]).toEqual([69, expect.stringMatching(/check --endpoints/)]);
      const unanswered = await lockd('status', '--endpoints', node.peer);
      expect(unanswered.stdout).toMatch(/this is the peer port[^]*Check --endpoints/);
      const misled = await lockd('run', '--endpoints', node.peer, 'x', '-w', '1', '--', 'true');
      expect([misled.code, misled.stderr]).toEqual([69, expect.stringMatching(/this is the peer port/)]);
      const moved = await lockd('member', 'add', 'n1', '--peer', node.peer, '--endpoints', `127.0.0.1:${clientPort}`);
      expect(moved.stdout).toBe(`n1 is already a voter. Its peer address is now ${node.peer}.\n`);
      expect((await run('-s', '-x', 'x', '--', 'true')).code).toBe(64);
      expect((await run('x', '-w', 'soon', '--', 'true')).code).toBe(64);
      expect((await run('x', '-w', '.5', '--', 'true')).code).toBe(0);
      expect((await run('x', '-w', '1', '-n', '--', 'true')).code).toBe(64);
      // A flag overrides a conflicting environment variable: -n overrides LOCKD_WAIT, and -x overrides LOCKD_SHARED.
      const usually = { LOCKD_ENDPOINTS: `ws://127.0.0.1:${clientPort}`, LOCKD_WAIT: '9', LOCKD_SHARED: 'true' };
      expect(await new LockdProcess(['run', '-n', '-x', 'x', '--', 'true'], usually).ended()).toBe(0);
      const shared = new LockdProcess([
        'run',
        '--endpoints',
        `ws://127.0.0.1:${clientPort}`,
        '-s',
        'y',
        '--',
        'sh',
        '-c',
        `echo 1 > ${join(directory, 'shared')}; exec sleep 600`,
      ]);
      await until('the shared holder', () => readIfThere(join(directory, 'shared')));
      expect((await run('-s', '-n', 'y', '--', 'true')).code).toBe(0);
      expect((await run('-n', 'y', '--', 'true')).code).toBe(1);
      shared.child.kill('SIGINT');
      expect(await shared.ended()).toBe(130);
    } finally {
      cluster.child.kill('SIGKILL');
    }
  });

  test('Ctrl-Z on lockd run also suspends its command, which would otherwise keep running after the lock expires', async () => {
    const { args, clientPort } = await clusterFlags('stopped', '--nodes', '1');
    const cluster = new LockdProcess(args);
    const [pidFile, go] = [join(directory, 'stopped-pid'), join(directory, 'stopped-go')];
    // The command is not a shell, because a shell that is stopped while it forks does not show as stopped.
    const script = `const fs = require('node:fs'); fs.writeFileSync(${JSON.stringify(pidFile)}, String(process.pid));
      setInterval(() => fs.existsSync(${JSON.stringify(go)}) && process.exit(5), 50)`;
    const endpoints = `ws://127.0.0.1:${clientPort}`;
    try {
      await cluster.event('ready');
      const holder = new LockdProcess([
        'run',
        '--endpoints',
        endpoints,
        'paused',
        '--',
        process.execPath,
        '-e',
        script,
      ]);
      const pid = Number(await until('the command to run', () => readIfThere(pidFile)));
      const isStopped = (of: number | undefined): boolean =>
        execFileSync('ps', ['-o', 'stat=', '-p', `${of}`])
          .toString()
          .startsWith('T');
      holder.child.kill('SIGTSTP');
      await until('both to stop', () => isStopped(pid) && isStopped(holder.child.pid));
      holder.child.kill('SIGCONT');
      writeFileSync(go, '');
      expect(await holder.ended()).toBe(5);
    } finally {
      cluster.child.kill('SIGKILL');
    }
  });

  test('lockd run resumes waiting for the lock after it was suspended for longer than its session TTL', async () => {
    const { args, clientPort } = await clusterFlags('patient', '--nodes', '1');
    const cluster = new LockdProcess(args);
    const endpoint = `ws://127.0.0.1:${clientPort}`;
    try {
      await cluster.event('ready');
      const client = await connect({ endpoints: [endpoint] });
      const lock = await client.acquire('queue');
      const waiters = async (): Promise<number> => (await client.inspect('queue')).waiters.length;
      const run = new LockdProcess(['run', '--endpoints', endpoint, '--session-ttl', '2s', 'queue', '--', 'true']);
      await run.until('it to wait', async () => (await waiters()) === 1);
      run.child.kill('SIGSTOP');
      await run.until('its session to end', async () => (await waiters()) === 0);
      run.child.kill('SIGCONT');
      await run.until('it to wait again', async () => (await waiters()) === 1);
      await lock.release();
      expect(await run.ended()).toBe(0);
      await client.close();
    } finally {
      cluster.child.kill('SIGKILL');
    }
  });

  test('lockd ls does not truncate its output for a slow reader, and lockd cluster keeps auth tokens out of the process list', async () => {
    const { args, clientPort } = await clusterFlags('slow', '--nodes', '1', '--client-token', 'planted-secret');
    const cluster = new LockdProcess(args);
    const endpoint = `ws://127.0.0.1:${clientPort}`;
    try {
      const ready = await cluster.event('ready');
      const [node] = ready['nodes'] as [ReadyNode];
      expect(execFileSync('ps', ['-ww', '-o', 'args=', '-p', `${node.pid}`]).toString()).not.toMatch(/planted-secret/);

      const client = await connect({ endpoints: [endpoint], credentials: 'planted-secret' });
      const metadata = { note: 'x'.repeat(4000) };
      await Promise.all(Array.from({ length: 50 }, (_, i) => client.acquire(`job:${i}`, { metadata })));
      const list = `"$0" "$1" ls --endpoints ${endpoint} --credentials planted-secret -o json | (sleep 2; wc -l)`;
      const { stdout } = await promisify(execFile)('sh', ['-c', list, process.execPath, LOCKD_BIN]);
      expect(Number(stdout)).toBe(50);
      await client.close();
    } finally {
      cluster.child.kill('SIGKILL');
    }
  });

  test('lockd cluster and lockd run read auth tokens from files', async () => {
    const file = join(directory, 'token');
    writeFileSync(file, 'new\nold\n');
    const { args, clientPort } = await clusterFlags('files', '--nodes', '1');
    const cluster = new LockdProcess(args, { LOCKD_CLIENT_TOKEN_FILE: file });
    const endpoints = ['--endpoints', `ws://127.0.0.1:${clientPort}`];
    try {
      await cluster.event('ready');
      const run = ['run', ...endpoints, 'job', '--', 'true'];
      expect(await new LockdProcess(run, { LOCKD_CREDENTIALS_FILE: file }).ended()).toBe(0);
      expect(await new LockdProcess(run, { LOCKD_CREDENTIALS: 'old' }).ended()).toBe(0);
      const stranger = new LockdProcess(run);
      expect([await stranger.ended(), stranger.stderr]).toEqual([69, expect.stringMatching(/none was given/)]);
    } finally {
      cluster.child.kill('SIGKILL');
    }
  });

  test('lockd run stops connecting to an unresponsive node at once on a signal, and after a short timeout with -w', async () => {
    let isAsked = false;
    const silent = createServer(() => {
      isAsked = true;
    });
    await new Promise<void>((done) => silent.listen(0, '127.0.0.1', done));
    try {
      const endpoints = `ws://127.0.0.1:${(silent.address() as AddressInfo).port}`;
      const interrupted = new LockdProcess(['run', '--endpoints', endpoints, 'x', '--', 'true']);
      await until('it to connect', () => isAsked);
      interrupted.child.kill('SIGINT');
      expect(await interrupted.ended()).toBe(130);
      const impatient = await lockd('run', '--endpoints', endpoints, '-w', '0.5', 'x', '--', 'true');
      expect([impatient.code, impatient.stderr]).toEqual([69, expect.stringMatching(/no session within 2000 ms/)]);
    } finally {
      silent.close();
    }
  });

  test('lockd run keeps waiting for the lock after a cluster outage longer than its session TTL', async () => {
    const { args, clientPort } = await clusterFlags('away', '--nodes', '1');
    const cluster = new LockdProcess(args);
    const endpoints = `ws://127.0.0.1:${clientPort}`;
    try {
      const ready = await cluster.event('ready');
      const [{ pid }] = ready['nodes'] as [ReadyNode];
      const holder = await connect({ endpoints: [endpoints], sessionTtl: '1m' });
      const lock = await holder.acquire('away');
      const waiting = new LockdProcess(['run', '--endpoints', endpoints, '--session-ttl', '2s', 'away', '--', 'true']);
      await until('it to wait', async () => (await holder.inspect('away')).waiters.length === 1);
      process.kill(pid, 'SIGSTOP');
      // Keep the node frozen for longer than the waiter's session TTL.
      await pause(3000);
      process.kill(pid, 'SIGCONT');
      await lock.release();
      expect([await waiting.ended(), waiting.stderr]).toEqual([0, '']);
      await holder.close();
    } finally {
      cluster.child.kill('SIGKILL');
    }
  });

  test('lockd run kills the command and its descendants when the lock is lost', async () => {
    const { args, clientPort } = await clusterFlags('lost', '--nodes', '1');
    const cluster = new LockdProcess(args);
    const pidFile = join(directory, 'pid');
    await cluster.event('ready');
    // The command ignores SIGTERM and starts a child process, so only a SIGKILL to the group stops both.
    const script = `trap '' TERM; sleep 600 & echo $! > ${pidFile}; wait; wait`;
    const holder = new LockdProcess([
      'run',
      '--endpoints',
      `ws://127.0.0.1:${clientPort}`,
      '--session-ttl',
      '8s',
      'z',
      '--',
      'sh',
      '-c',
      script,
    ]);
    const pid = Number(await until('the command to run', () => readIfThere(pidFile)));
    cluster.child.kill('SIGKILL');
    expect(await holder.ended()).toBe(75);
    expect(holder.stderr).toMatch(/Asking the command to stop/);
    expect(holder.stderr).toMatch(/Killing the command/);
    await until('its child to be gone', () => !isAlive(pid));
  });
});

function readIfThere(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8').trim() || undefined;
  } catch {
    return undefined;
  }
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
