import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type Child, pause, startChild, tailOf, waitUntil } from '../processes/children.ts';
import { createHistory, longestGapMs, readHistory, sharedNowMs, violationsIn } from './history.ts';

export const APPLICATION_PROGRAM: string = join(import.meta.dirname, '../../dist/embedded/application-process.js');
export const DEADLINE_MS = 60_000;
/** Load before and after an event. */
const MARGIN_MS = 1000;

export interface ApplicationSettings {
  readonly history: string;
  /** The result of `bundleLibrary`. */
  readonly library: string;
  /** Whether the process calls `embed`, and not `connect`. */
  readonly isEmbedded: boolean;
  readonly isLoaded: boolean;
  /** Whether it is the witness: the process that holds one lock throughout. */
  readonly isWitness: boolean;
  /** A file with the addresses of the instances. Undefined for `'this-machine'`. */
  readonly peersFile?: string;
  readonly secret?: string;
  readonly port?: number;
  readonly dataDir?: string;
}

type OwnSettings = Omit<ApplicationSettings, 'history' | 'library'>;

/**
 * Bundles lockd as it is published, and resolves to the URL of the directory with its entry points. The separate modules
 * of a checkout need more memory, and twice the CPU time to start.
 */
export async function bundleLibrary(): Promise<string> {
  const script = new URL('../../../scripts/package/prepare.mjs', import.meta.url).href;
  const { prepareCommand } = (await import(script)) as { readonly prepareCommand: () => Promise<string> };
  return new URL('../dist/esm/', pathToFileURL(await prepareCommand())).href;
}

export interface Gap {
  readonly longestMs: number;
  readonly grants: number;
}

/** The processes of an application, and their common history. */
export class Application {
  readonly directory: string;
  readonly history: string;
  readonly #library: string;
  readonly #children: Child[] = [];

  constructor(directory: string, library: string) {
    this.#library = library;
    this.directory = directory;
    this.history = join(directory, 'history.jsonl');
    createHistory(this.history);
  }

  environmentOf(settings: OwnSettings): Record<string, string> {
    return { BENCH_APPLICATION: JSON.stringify({ ...settings, history: this.history, library: this.#library }) };
  }

  start(settings: OwnSettings): Child {
    const logFile = join(this.directory, `process-${this.#children.length}.log`);
    const env = this.environmentOf(settings);
    const child = startChild(process.execPath, [APPLICATION_PROGRAM], { logFile, env, readStdout: true });
    this.#children.push(child);
    return child;
  }

  /** Waits until the process can get locks, as a readiness probe on `cluster.settled()` does. */
  async ready(child: Child): Promise<void> {
    await waitUntil(`process ${child.pid}`, () => child.stdout !== '' || !child.isRunning, DEADLINE_MS, 10);
    if (!child.isRunning) throw new Error(`a process has ended:\n${tailOf(child.logFile)}`);
  }

  /** Sends `kill -9` to a process, once that neither holds nor awaits the shared name. */
  async kill(pid: number): Promise<void> {
    process.kill(pid, 'SIGUSR2');
    const isWithdrawn = (): boolean => readHistory(this.history, 'withdrawn').some((event) => event.pid === pid);
    await waitUntil(`process ${pid} to release the shared name`, isWithdrawn, DEADLINE_MS);
    process.kill(pid, 'SIGKILL');
  }

  /** Measures an event, and ends the witness. Rejects if a guarantee was violated at any time. */
  async measure(witness: Child, event: () => Promise<void>): Promise<Gap> {
    await this.ready(witness);
    await pause(MARGIN_MS);
    const sinceMs = sharedNowMs();
    await event();
    await pause(MARGIN_MS);
    // The witness completes its cycles before it exits, so a gap that is still open is recorded in the history.
    witness.child.kill('SIGINT');
    const isDone = (): boolean => !witness.isRunning || readHistory(this.history, 'verified').length > 0;
    await waitUntil('the witness to verify its lock', isDone, DEADLINE_MS, 200);
    const history = readHistory(this.history);
    const violations = violationsIn(history);
    if (!history.some(({ type }) => type === 'verified')) violations.push('the witness has not verified its lock');
    if (violations.length > 0) throw new Error(`a guarantee was violated:\n${violations.slice(0, 10).join('\n')}`);
    const grants = history.filter(({ type, atMs }) => type === 'grant' && atMs > sinceMs).length;
    return { longestMs: longestGapMs(history, sinceMs), grants };
  }

  async killAll(): Promise<void> {
    for (const child of this.#children) child.child.kill('SIGKILL');
    await Promise.all(this.#children.map(({ exited }) => exited));
  }
}
