import type { ChildProcess, SpawnOptions } from 'node:child_process';
import type * as Client from '@lockd/client';

/** Claims `count` different free loopback ports for three minutes. */
export function freePorts(count: number): Promise<number[]>;

/** Claims `count` consecutive free loopback ports for three minutes, and returns the first. */
export function neighbouringPorts(count: number): Promise<number>;

/** Claims `count` consecutive free loopback ports until this process exits, and returns the first. */
export function reservePorts(count: number): Promise<number>;

/** Claims all of these ports, or none if one is claimed or in use. By default, until this process exits. */
export function claimPorts(ports: readonly number[], durationMs?: number): Promise<boolean>;

/** The timeout of a test. It only detects a hang: on a busy machine, a test can take ten times as long as usual. */
export const HANG_MS: number;

/** The default timeout of a wait. It ends before the test does, so that the error names what was awaited. */
export const WAIT_MS: number;

type Look<Value> = () => Value | undefined | false | Promise<Value | undefined | false>;

/**
 * Polls until the value is neither undefined nor false. Rejects after `timeoutMs` with an error that includes `what`.
 */
export function until<Value>(what: string, look: Look<Value>, timeoutMs?: number, intervalMs?: number): Promise<Value>;

/** Like `until`, but resolves to undefined after `timeoutMs`, or when `signal` aborts. */
export function waitFor<Value>(
  look: Look<Value>,
  timeoutMs: number,
  intervalMs?: number,
  signal?: AbortSignal,
): Promise<Value | undefined>;

/** The value of `promise`, or undefined if it takes longer than `timeoutMs`. Rejections pass through. */
export function within<Value>(promise: Promise<Value>, timeoutMs: number): Promise<Value | undefined>;

/** The `lockd` command that runs the sources. It consists of separate modules, so tests can inject bugs into them. */
export const LOCKD_FROM_SOURCES: string;

/** The `lockd` command. In most test runs it is the bundle that users get: see test/setup/command.ts. */
export const LOCKD_BIN: string;

/**
 * A child process, and its output on the streams that are pipes. It is killed when this process exits. Timeouts default
 * to `WAIT_MS`.
 */
export class Subprocess {
  readonly child: ChildProcess;
  readonly pid: number;
  readonly stdout: string;
  /** The end of the process's standard error: at least the last megabyte. */
  stderr: string;
  readonly isRunning: boolean;
  /** Resolves when the process has exited, or could not be started. */
  readonly exited: Promise<void>;
  constructor(program: string, args: readonly string[], options?: SpawnOptions);
  /** Resolves to the exit code when the output is complete. */
  ended(timeoutMs?: number): Promise<number | null>;
  /** Sends SIGTERM, and SIGKILL after `graceMs` (10 s). Resolves to whether the process exited without SIGKILL. */
  stop(graceMs?: number): Promise<boolean>;
  /** Waits for the first JSON line on stdout that has this event. Rejects with stderr on a timeout or an exit. */
  event<Event = Record<string, unknown>>(name: string, timeoutMs?: number): Promise<Event>;
  /** Polls `look` while the process runs. Rejects with stderr on a timeout or an exit. */
  until<Value>(what: string, look: Look<Value>): Promise<Value>;
}

interface LockdOptions extends Omit<SpawnOptions, 'env'> {
  /** The path of the `lockd` executable. Default: `LOCKD_BIN`. */
  readonly bin?: string | undefined;
  readonly nodeFlags?: readonly string[];
  /** The words before `node` on the command line, for example to enter a network namespace. */
  readonly prefix?: readonly string[] | undefined;
}

/** A process of the `lockd` command. It inherits only PATH, unless `environment` includes `process.env`. */
export class LockdProcess extends Subprocess {
  constructor(args: readonly string[], environment?: NodeJS.ProcessEnv, options?: LockdOptions);
}

/** Runs a `LockdProcess` to its end. After `timeoutMs` (`WAIT_MS`), kills it and rejects. */
export function runCli(
  args: readonly string[],
  environment?: NodeJS.ProcessEnv,
  options?: LockdOptions & { readonly timeoutMs?: number },
): Promise<{ code: number | null; stdout: string; stderr: string }>;

/** Short for `runCli(args)`. */
export function lockd(...args: string[]): ReturnType<typeof runCli>;

/** Parses the complete lines that are JSON objects. */
export function jsonLines(text: string): Record<string, unknown>[];

/** The release that must run beside this checkout. */
export const LAST_RELEASE: { readonly version: string; readonly commit: string };

/** For slow cases that mostly repeat the first: only that one, or all with FULL_TESTS=1. */
export function firstUnlessFull<Case>(cases: readonly Case[]): Case[];

/**
 * The last release, unpacked into a temporary folder. Its first use builds it from the history, which the tests of
 * `npm test` must not need.
 */
export class Release {
  /** The path of this release's `lockd` executable. */
  get bin(): string;
  /** Imports this release's SDK. */
  client(): Promise<typeof Client>;
  /** Imports this release's `lockd/service` and `@lockd/client/protocol`, which it does not publish. */
  internals(): Promise<{ service: unknown; protocol: unknown }>;
  /** Returns the URL of a module of this release, given its path below `node_modules`. */
  urlOf(path: string): string;
  remove(): void;
}

/** How many random cases to try: a fifth of `full` in `npm test`. Other runs try half, or all with FULL_TESTS=1. */
export function sampleSize(full: number): number;

/** Returns why this system cannot have `machines`, or undefined. */
export function whyNoMachines(): string | undefined;

/** Starts a command on machine N, or with 0 outside the machines, where the link of machine N is `portN`. */
export type RunOnMachine = (
  machine: number,
  command: readonly string[],
  options: SpawnOptions & { readonly cwd: string },
) => Subprocess;

/** Creates machines with the addresses 10.0.0.N, each in a network namespace. The cleanups end them. */
export function machines(
  context: { readonly onTestFinished: (cleanup: () => Promise<unknown>) => void },
  count: number,
): Promise<RunOnMachine>;
