import { type ChildProcess, type ChildProcessByStdio, spawn } from 'node:child_process';
import { createWriteStream, readFileSync, type WriteStream } from 'node:fs';
import type { Readable } from 'node:stream';
import { monotonicNs, waitFor, wallMs, within } from '../clock.ts';
import { registerChild } from './child-registry.ts';
import type { FakeClock } from './fake-clock.ts';
import { readJsonLines } from './json-lines.ts';

export interface NodeSpec {
  readonly name: string;
  readonly bin: string;
  readonly args: readonly string[];
  readonly dataDir: string;
  readonly clientPort: number;
  readonly peerPort: number;
  /** The node's stderr is appended to this file. */
  readonly logFile: string;
  /** The node's fake wall clock, if it has one. */
  readonly clock?: FakeClock | undefined;
  /** A module that Node loads before the node's program, with its environment. Planted bugs use it. */
  readonly preload?: { readonly module: string; readonly environment: Readonly<Record<string, string>> } | undefined;
  readonly environment?: Readonly<Record<string, string>>;
  /** The beginning of the command line, for a node that has its own network. */
  readonly prefix?: readonly string[] | undefined;
}

export type NodeState = 'running' | 'stopped' | 'dead';

/** The process of one node or embedded instance. After it has ended, it can be started again. */
export class NodeProcess {
  readonly spec: NodeSpec;
  /** How often the node was started. */
  starts = 0;
  /** How often the process exited without being stopped by the harness. */
  unexpectedExits = 0;
  /** How far the time in the node's newest log line differed from ours, and when that line came. */
  reportedWall: { readonly skewMs: number; readonly atNs: number } | undefined;
  onUnexpectedExit = (_code: number | null, _signal: NodeJS.Signals | null): void => {};
  /** The program that the next start runs. An upgrade sets another version of lockd. */
  bin: string;
  #child: ChildProcess | undefined;
  #isPaused = false;
  #isEndExpected = false;
  #exited: Promise<void> = Promise.resolve();
  readonly #log: WriteStream;

  constructor(spec: NodeSpec) {
    this.spec = spec;
    this.bin = spec.bin;
    this.#log = createWriteStream(spec.logFile, { flags: 'a' });
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  get state(): NodeState {
    if (this.#child === undefined) return 'dead';
    return this.#isPaused ? 'stopped' : 'running';
  }

  /** Resolves when the node reports that it is ready. Rejects with its output if it exits before that. */
  async start(timeoutMs = 60_000): Promise<void> {
    if (this.#child !== undefined) throw new Error(`${this.spec.name} is running already`);
    this.starts++;
    this.#isEndExpected = false;
    const { clock, prefix = [], preload, environment } = this.spec;
    const imports = preload === undefined ? [] : ['--import', preload.module];
    const [command = '', ...args] = [...prefix, process.execPath, ...imports, this.bin, ...this.spec.args];
    const child = spawn(command, args, {
      // Through this channel the node notices when this process ends, also by kill -9.
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      env: { ...process.env, ...clock?.environment, ...preload?.environment, ...environment },
    }) as ChildProcessByStdio<null, Readable, Readable>;
    registerChild(child);
    this.#child = child;
    let tail = '';
    child.stderr.on('data', (chunk: Buffer) => {
      tail = (tail + chunk.toString()).slice(-2000);
      this.#log.write(chunk);
      this.#readTime(chunk.toString());
    });
    let onReady = (): void => {};
    const ready = new Promise<'ready'>((resolve) => (onReady = () => resolve('ready')));
    readJsonLines(child.stdout, (value) => {
      if ((value as { event?: unknown }).event === 'ready') onReady();
    });
    this.#exited = new Promise((resolve) => {
      child.once('exit', (code, signal) => {
        if (this.#child === child) {
          this.#child = undefined;
          this.#isPaused = false;
        }
        this.#log.write(`--- ${this.spec.name} exited: code ${code}, signal ${signal}\n`);
        if (!this.#isEndExpected) {
          this.unexpectedExits++;
          this.onUnexpectedExit(code, signal);
        }
        resolve();
      });
    });
    child.once('error', () => onReady());
    const outcome = await within(Promise.race([ready, this.#exited.then(() => 'exited' as const)]), timeoutMs);
    if (outcome !== 'ready')
      throw new Error(
        `${this.spec.name} ${outcome === undefined ? `was not ready within ${timeoutMs} ms` : 'ended'}: ${tail.trim()}`,
      );
  }

  #readTime(text: string): void {
    const last = [...text.matchAll(/"time":"([^"]+)"/g)].at(-1)?.[1];
    if (last !== undefined) this.reportedWall = { skewMs: Date.parse(last) - wallMs(), atNs: monotonicNs() };
  }

  /** Ends the process with kill -9. Resolves when it is gone. */
  async kill(): Promise<void> {
    this.#isEndExpected = true;
    this.#child?.kill('SIGKILL');
    await this.#exited;
  }

  /** Sends SIGTERM, and kill -9 after `timeoutMs`. Resolves to whether the process ended by itself. */
  async terminate(timeoutMs = 10_000): Promise<boolean> {
    if (this.#child === undefined) return true;
    this.#isEndExpected = true;
    if (this.#isPaused) this.resume();
    this.#child.kill('SIGTERM');
    const ended = await within(
      this.#exited.then(() => true),
      timeoutMs,
    );
    if (ended !== true) await this.kill();
    return ended === true;
  }

  /** Marks the next exit of the process as expected, because a fault makes it stop itself. */
  expectEnd(): void {
    this.#isEndExpected = true;
  }

  async ended(timeoutMs: number): Promise<boolean> {
    return (
      (await within(
        this.#exited.then(() => true),
        timeoutMs,
      )) === true
    );
  }

  /** Sends SIGSTOP. Resolves when the kernel reports that every thread has stopped. */
  async pause(): Promise<boolean> {
    const child = this.#child;
    if (child?.pid === undefined) return false;
    child.kill('SIGSTOP');
    this.#isPaused = true;
    return isStopped(child.pid);
  }

  resume(): void {
    this.#child?.kill('SIGCONT');
    this.#isPaused = false;
  }
}

/** Whether the process has stopped: the kernel must show it within a second. True if /proc cannot be read. */
export async function isStopped(pid: number): Promise<boolean> {
  const stopped = await waitFor(
    () => {
      try {
        const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
        return stat.slice(stat.lastIndexOf(')') + 2, stat.lastIndexOf(')') + 3) === 'T';
      } catch {
        return true;
      }
    },
    1000,
    5,
  );
  return stopped === true;
}
