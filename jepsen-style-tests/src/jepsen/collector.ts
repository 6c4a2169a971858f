import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import type { HistoryLine } from '../history/history-line.ts';
import { HistoryWriter } from '../history/history-writer.ts';
import { thefts } from '../history/thefts.ts';
import type { WorkerReport } from '../workload/messages.ts';

export interface OnceRun {
  readonly client: string;
  readonly key: string;
  readonly start: number;
  readonly end: number;
  readonly completed: number | null;
}

export interface ClientViolation {
  readonly client: string;
  readonly check: string;
  readonly what: string;
}

interface Grant {
  readonly key: string;
  readonly token: number;
  mayEnd: number;
  readonly mode: HistoryLine['mode'];
}

/**
 * Collects the reports of the client processes. Histories go to files and memory, the rest is kept for other checks.
 */
export class Collector {
  readonly lines: HistoryLine[] = [];
  readonly violations: ClientViolation[] = [];
  readonly onceRuns: OnceRun[] = [];
  readonly added: Map<string, string[]> = new Map();
  readonly rejected: Map<string, number> = new Map();
  readonly errors: Map<string, number> = new Map();
  /** The number of completed requests of each workload. */
  readonly operations: Map<string, number> = new Map();
  readonly lastOperationNs: Map<string, number> = new Map();
  stalls = 0;

  readonly #directory: string | undefined;
  readonly #writers = new Map<string, HistoryWriter>();
  readonly #begun = new Map<string, Map<string, HistoryLine[]>>();
  readonly #granted = new Map<string, Map<string, Grant[]>>();
  readonly #releasing = new Map<string, Map<string, number>>();
  #writing: Promise<void> = Promise.resolve();
  #failed: Error | undefined;

  /** Without `directory`, the history is kept only in memory and no files are written. */
  constructor(directory?: string) {
    this.#directory = directory;
  }

  get operationCount(): number {
    let count = 0;
    for (const of of this.operations.values()) count += of;
    return count;
  }

  take(client: string, report: WorkerReport): void {
    switch (report.type) {
      case 'begin':
        this.#begun
          .getOrInsertComputed(client, () => new Map())
          .getOrInsert(report.line.owner as string, [])
          .push(report.line);
        return;
      case 'drop':
        this.#begun.get(client)?.delete(report.owner);
        return;
      case 'hold':
        this.#granted
          .getOrInsertComputed(client, () => new Map())
          .getOrInsert(report.owner, [])
          .push({
            key: report.key,
            token: report.token,
            mayEnd: report.mayEnd,
            mode: undefined,
          });
        return;
      case 'releasing':
        this.#releasing.getOrInsertComputed(client, () => new Map()).set(report.owner, report.at);
        return;
      case 'line':
        this.#line(client, report.line);
        return;
      case 'error':
        this.errors.set(report.code, (this.errors.get(report.code) ?? 0) + 1);
        return;
      case 'trace':
        if (this.#directory === undefined) return;
        appendFileSync(join(this.#directory, 'traces.jsonl'), `${JSON.stringify({ client, ...report })}\n`);
        return;
      case 'stall':
        this.stalls++;
        return;
      case 'added':
        this.added.getOrInsert(report.set, []).push(report.element);
        return;
      case 'rejected':
        this.rejected.set(report.set, (this.rejected.get(report.set) ?? 0) + 1);
        return;
      case 'once':
        this.onceRuns.push({
          client,
          key: report.key,
          start: report.start,
          end: report.end,
          completed: report.completed,
        });
        return;
      case 'violation':
        this.violations.push({ client, check: report.check, what: report.what });
        return;
      default:
    }
  }

  /**
   * Records that a client process was killed: its pending requests may have taken effect, and its locks will expire.
   */
  died(client: string): void {
    for (const lines of this.#begun.get(client)?.values() ?? []) {
      for (const line of lines) {
        // Skip a semaphore request without a response: the checkers treat each permit slot as a lock, and this
        // request's slot is unknown.
        if (line.mode === 'permit') continue;
        this.#write(line);
        if (line.op === 'acquire') this.#write({ ...line, op: 'expire' });
      }
    }
    for (const [owner, grants] of this.#granted.get(client) ?? []) {
      const releasedNs = this.#releasing.get(client)?.get(owner);
      for (const { key, mayEnd, mode } of grants) {
        const base = {
          client,
          key,
          owner,
          token: null,
          return: null,
          result: 'unknown' as const,
          holder: null,
          ...(mode === undefined ? {} : { mode }),
        };
        if (releasedNs !== undefined) this.#write({ ...base, op: 'release', call: releasedNs });
        this.#write({ ...base, op: 'expire', call: mayEnd, stalled: true });
      }
    }
    this.#begun.delete(client);
    this.#granted.delete(client);
    this.#releasing.delete(client);
  }

  /** Adds `release` lines for the grants that steals may have ended. Call it once, after the last client has exited. */
  completeThefts(): void {
    for (const line of thefts(this.lines)) this.#write(line);
  }

  /**
   * Closes the files. Resolves to each file and its number of lines. Rejects if one could not be written completely.
   */
  async close(): Promise<readonly { readonly path: string; readonly lines: number }[]> {
    await this.#writing;
    for (const writer of this.#writers.values()) await writer.close();
    if (this.#failed !== undefined) throw this.#failed;
    return [...this.#writers.values()].map(({ path, lines }) => ({ path, lines }));
  }

  #line(client: string, line: HistoryLine): void {
    if (line.op === 'acquire' || line.op === 'upgrade' || line.op === 'downgrade')
      this.#begun.get(client)?.delete(line.owner as string);
    if (line.op === 'expire') {
      this.#granted.get(client)?.delete(line.owner as string);
      this.#releasing.get(client)?.delete(line.owner as string);
    }
    if (line.return !== null) {
      const workload = workloadOf(line.key);
      this.operations.set(workload, (this.operations.get(workload) ?? 0) + 1);
      this.lastOperationNs.set(client, line.return);
    }
    this.#write(line);
  }

  #write(line: HistoryLine): void {
    this.lines.push(line);
    const directory = this.#directory;
    if (directory === undefined) return;
    const workload = workloadOf(line.key);
    // External checkers read the `history-*` files and support only exclusive locks, so histories with shared locks get
    // the prefix `rw-`.
    const name = `${SHARING.has(workload) ? 'rw-' : ''}history-${workload}.jsonl`;
    let writer = this.#writers.get(name);
    if (writer === undefined) {
      writer = new HistoryWriter(join(directory, name));
      this.#writers.set(name, writer);
    }
    const to = writer;
    this.#writing = this.#writing
      .then(() => to.write(line))
      .catch((error: unknown) => {
        this.#failed ??= Error.isError(error) ? error : new Error(String(error));
      });
  }
}

/** The workloads whose histories also have shared locks. */
const SHARING: ReadonlySet<string> = new Set(['shared', 'convert']);

export function workloadOf(key: string): string {
  return key.split(':', 1)[0] as string;
}
