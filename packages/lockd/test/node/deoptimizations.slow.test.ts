/**
 * V8 can optimize a hot function and discard that code again, without end, on threads that no CPU profile of the main
 * thread shows. These tests count the deoptimizations of real processes under load.
 */
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { HANG_MS, LockdProcess, reservePorts, Subprocess } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import { PACKAGE } from '../support/embedded.ts';

const KINDS = [
  'withLock',
  'maxHold',
  'shared',
  'withAll',
  'withPermit',
  'once',
  'keyed',
  'redis',
  'limiter',
  'inspect',
];
const CALLS = 25_000;
/** A new kind of call makes a function deoptimize a few times. In a loop, that happens about every 600 calls. */
const MAX_REPEATS = 15;
/** Each thread writes its trace to a file of its own in the working directory. */
const TRACING = ['--trace-deopt', '--redirect-code-traces'];
const BAILOUT = /^\[bailout \(kind: [^,]+, reason: (.*?)\): begin.*?<JSFunction (.*?) ?\(sfi/gm;
const TIMEOUT = { timeout: 10 * HANG_MS };

function scratchFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'lockd-traces-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  return folder;
}

function killedAtEnd<Child extends Subprocess>(run: Child): Child {
  onTestFinished(async () => {
    run.child.kill('SIGKILL');
    await run.exited;
  });
  return run;
}

function startApplication(cwd: string, options: object): Subprocess {
  const args = [...TRACING, join(import.meta.dirname, 'traced-load.mjs'), PACKAGE, JSON.stringify(options)];
  return killedAtEnd(new Subprocess(process.execPath, args, { cwd, stdio: 'pipe' }));
}

/** How often each function of each thread has been deoptimized for each reason. */
function deoptimizationsIn(cwd: string): Map<string, number> {
  const counts = new Map<string, number>();
  for (const file of globSync('code-*.asm', { cwd }))
    for (const [, reason, name] of readFileSync(join(cwd, file), 'latin1').matchAll(BAILOUT)) {
      const key = `${name || '(anonymous)'} in ${file}: ${reason}`;
      counts.set(key, (counts.get(key) ?? 0) + 1);
    }
  return counts;
}

async function expectNoLoop(cwd: string, application: Subprocess, threadCount: number): Promise<void> {
  const loops: string[] = [];
  for (const kind of KINDS) {
    const before = deoptimizationsIn(cwd);
    application.child.stdin?.write(`${JSON.stringify({ kind, count: CALLS })}\n`);
    await application.event(kind, 2 * HANG_MS);
    for (const [key, total] of deoptimizationsIn(cwd)) {
      const count = total - (before.get(key) ?? 0);
      if (count >= MAX_REPEATS) loops.push(`${count} times under ${kind}: ${key}`);
    }
  }
  expect(loops).toEqual([]);
  const traced = new Set(
    deoptimizationsIn(cwd)
      .keys()
      .map((key) => /code-\S+/.exec(key)?.[0]),
  );
  expect(traced.size, 'threads with a trace').toBeGreaterThanOrEqual(threadCount);
}

test('no function of standalone nodes or their client is deoptimized again and again', TIMEOUT, async () => {
  const [cwd, first] = [scratchFolder(), await reservePorts(6)];
  const nodes = [0, 1, 2].map((at) => ({ name: `n${at}`, client: first + at, peer: first + 3 + at }));
  const members = nodes.map(({ name, peer }) => `${name}=127.0.0.1:${peer}`).join();
  for (const { name, client, peer } of nodes) {
    const flags = `--name ${name} --data-dir ${name} --listen-client 127.0.0.1:${client} --listen-peer 127.0.0.1:${peer}`;
    const args = ['start', ...flags.split(' '), '--initial-cluster', members];
    killedAtEnd(new LockdProcess(args, {}, { cwd, nodeFlags: TRACING }));
  }
  const endpoints = nodes.map(({ client }) => `127.0.0.1:${client}`);
  const application = startApplication(cwd, { endpoints, connectTimeout: '2m' });
  await application.event('ready', HANG_MS);
  await expectNoLoop(cwd, application, nodes.length + 1);
});

test('no function of an embedded node or its application is deoptimized again and again', TIMEOUT, async () => {
  const [cwd, port] = [scratchFolder(), await reservePorts(1)];
  const application = startApplication(cwd, { peers: 'this-machine', port, dataDir: join(cwd, 'data') });
  await application.event('ready', HANG_MS);
  await expectNoLoop(cwd, application, 2);
});
