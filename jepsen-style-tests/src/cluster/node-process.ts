import { createWriteStream, readFileSync, type WriteStream } from 'node:fs';
import { LockdProcess, waitFor, within } from '@lockd/testkit';
import { monotonicNs, wallMs } from '../clock.ts';
import { registerChild } from './child-registry.ts';
import type { FakeClock } from './fake-clock.ts';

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
  /** A module that is preloaded into the node's process, and its environment variables. Used to inject bugs. */
  readonly preload?: { readonly module: string; readonly environment: Readonly<Record<string, string>> } | undefined;
  readonly environment?: Readonly<Record<string, string>>;
  /** The command prefix that runs the node in its own network namespace. */
  readonly prefix?: readonly string[] | undefined;
  /** How long the process may take to start or to stop. It replaces the limits of the callers. */
  readonly graceMs?: number;
}

export type NodeState = 'running' | 'stopped' | 'dead';

/** The process of one node or embedded instance. After it has ended, it can be started again. */
export class NodeProcess {
  readonly spec: NodeSpec;
  /** How often the node was started. */
  starts = 0;
  /** How often the process exited without being stopped by the harness. */
  unexpectedExits = 0;
  /**
   * The offset of the node's wall clock from the harness's, measured from the timestamp of the node's latest log line.
   * `atNs` is when that line arrived.
   */
  reportedWall: { readonly skewMs: number; readonly atNs: number } | undefined;
  onUnexpectedExit = (_code: number | null, _signal: NodeJS.Signals | null): void => {};
  /** Called if the process crashes or hangs after SIGTERM. */
  onFailedStop = (_code: number | null, _signal: NodeJS.Signals | null): void => {};
  /** The program that the next start runs. An upgrade sets another version of lockd. */
  bin: string;
  /** The latest IPC message of the running process. */
  lastMessage: unknown;
  #process: LockdProcess | undefined;
  #isPaused = false;
  #isEndExpected = false;
  readonly #log: WriteStream;

  constructor(spec: NodeSpec) {
    this.spec = spec;
    this.bin = spec.bin;
    this.#log = createWriteStream(spec.logFile, { flags: 'a' });
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  get state(): NodeState {
    if (this.#process === undefined) return 'dead';
    return this.#isPaused ? 'stopped' : 'running';
  }

  /** Resolves when the node reports that it is ready. Rejects with its output if it exits before that. */
  async start(timeoutMs = 60_000): Promise<void> {
    if (this.#process !== undefined) throw new Error(`${this.spec.name} is running already`);
    this.starts++;
    this.#isEndExpected = false;
    const { name, args, clock, prefix, preload, environment } = this.spec;
    const started = new LockdProcess(
      args,
      { ...process.env, ...clock?.environment, ...preload?.environment, ...environment },
      {
        bin: this.bin,
        prefix,
        nodeFlags: preload === undefined ? [] : ['--import', preload.module],
        // Through this channel the node notices when this process ends, also by kill -9.
        stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      },
    );
    const { child } = started;
    registerChild(child);
    this.#process = started;
    child.stderr?.on('data', (text: string) => {
      this.#log.write(text);
      this.#readTime(text);
    });
    child.on('message', (message) => {
      if (this.#process === started) this.lastMessage = message;
    });
    child.once('exit', (code, signal) => {
      this.lastMessage = undefined;
      this.#process = undefined;
      this.#isPaused = false;
      this.#log.write(`--- ${name} exited: code ${code}, signal ${signal}\n`);
      if (this.#isEndExpected) return;
      this.unexpectedExits++;
      this.onUnexpectedExit(code, signal);
    });
    await started.event('ready', this.spec.graceMs ?? timeoutMs).catch((error: Error) => {
      throw new Error(`${name}: ${error.message.trim()}`);
    });
  }

  send(message: object): void {
    this.#process?.child.send(message);
  }

  #readTime(text: string): void {
    const last = [...text.matchAll(/"time":"([^"]+)"/g)].at(-1)?.[1];
    if (last !== undefined) this.reportedWall = { skewMs: Date.parse(last) - wallMs(), atNs: monotonicNs() };
  }

  /** Ends the process with kill -9. Resolves when it is gone. */
  async kill(): Promise<void> {
    this.#isEndExpected = true;
    this.#process?.child.kill('SIGKILL');
    await this.#process?.exited;
  }

  /** Sends SIGTERM, and kill -9 after `timeoutMs`. Resolves to whether the process ended by itself. */
  async terminate(timeoutMs = 10_000): Promise<boolean> {
    if (this.#process === undefined) return true;
    this.#isEndExpected = true;
    if (this.#isPaused) this.resume();
    const { child } = this.#process;
    const hasEnded = await this.#process.stop(this.spec.graceMs ?? timeoutMs);
    if (child.exitCode !== 0) this.onFailedStop(child.exitCode, child.signalCode);
    return hasEnded;
  }

  /** Marks the next exit of the process as expected, because a fault makes it stop itself. */
  expectEnd(): void {
    this.#isEndExpected = true;
  }

  async ended(timeoutMs: number): Promise<boolean> {
    if (this.#process !== undefined) await within(this.#process.exited, timeoutMs);
    return this.#process === undefined;
  }

  /** Sends SIGSTOP. Resolves when the kernel reports that every thread has stopped. */
  async pause(): Promise<boolean> {
    const child = this.#process?.child;
    if (child?.pid === undefined) return false;
    child.kill('SIGSTOP');
    this.#isPaused = true;
    return isStopped(child.pid);
  }

  resume(): void {
    this.#process?.child.kill('SIGCONT');
    this.#isPaused = false;
  }
}

/** Resolves to whether /proc shows the process as stopped (SIGSTOP) within a second. True if /proc cannot be read. */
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
