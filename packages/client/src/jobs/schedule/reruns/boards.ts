import type { ClientCore } from '../../../core/client-core.ts';
import { LockdError } from '../../../errors/errors.ts';
import { canonicalName, nameProblem, originalName } from '../../../protocol/index.ts';
import { boardOf, type RerunRequest, requestsOf } from '../../../schedule-format/rerun-requests.ts';
import { sleep } from '../../../time/sleep.ts';
import { MINUTE_MS } from '../plan.ts';
import { nextState, readState } from './states.ts';

/** Leaves most watches of a connection to the application. */
const MAX_BOARDS = 100;
const RETRY_MS = 5000;

/** Resolves once the request has ended, on any instance. Rejects if it needs another try. */
export type Serve = (request: RerunRequest) => Promise<void>;

/** The boards of one client's schedules. It has only one, unless an access file limits it to several prefixes. */
export class Boards {
  readonly #core: ClientCore;
  /** By the board's full name. */
  readonly #boards = new Map<string, Board>();

  constructor(core: ClientCore) {
    this.#core = core;
  }

  /** Takes the requests for a schedule from now on. Returns the `nameLength` of its note, or undefined if it cannot. */
  join(name: string, serve: Serve): number | undefined {
    const schedule = `${this.#core.prefix}${name}`;
    const nameLength = this.#nameLengthOf(schedule);
    const { board: boardName, name: listed } = boardOf(schedule, nameLength);
    const known = this.#boards.get(boardName);
    if (known === undefined && (this.#boards.size >= MAX_BOARDS || nameProblem(canonicalName(boardName)) !== undefined))
      return undefined;
    const board = known ?? new Board(this.#core, boardName, () => this.#boards.delete(boardName));
    this.#boards.set(boardName, board);
    board.add(listed, serve);
    return nameLength;
  }

  leave(serve: Serve): void {
    for (const board of this.#boards.values()) board.remove(serve);
  }

  /** Called at `unref()`. */
  poll(): void {
    for (const board of this.#boards.values()) board.restart();
  }

  /** The board is under the client's `prefix`, or else under the one that its credential has for the schedule. */
  #nameLengthOf(schedule: string): number {
    const { prefix, connector } = this.#core;
    const { prefixes = [''], usePrefixes = prefixes } = connector.link?.welcome?.credential ?? {};
    const allowed = usePrefixes.map(originalName);
    const granted = allowed.find((each) => schedule.startsWith(each)) ?? schedule;
    return schedule.length - Math.max(prefix.length, granted.length);
  }
}

/** Follows one board, and hands each request to its schedule, if this client has that. */
class Board {
  readonly #core: ClientCore;
  readonly #name: string;
  readonly #onEnd: () => void;
  readonly #schedules = new Map<string, Serve>();
  readonly #names = new Map<Serve, string>();
  #requests: readonly RerunRequest[] = [];
  /** The IDs of the requests that are being served, or have ended. */
  #taken = new Set<number>();
  #following: AbortController | undefined;

  constructor(core: ClientCore, name: string, onEnd: () => void) {
    this.#core = core;
    this.#name = name;
    this.#onEnd = onEnd;
    this.restart();
  }

  add(name: string, serve: Serve): void {
    if (this.#schedules.get(name) === serve) return;
    this.#schedules.set(name, serve);
    this.#names.set(serve, name);
    this.#offer();
  }

  remove(serve: Serve): void {
    const name = this.#names.get(serve);
    if (name === undefined) return;
    this.#names.delete(serve);
    this.#schedules.delete(name);
    if (this.#schedules.size === 0) this.#end();
  }

  restart(): void {
    this.#following?.abort(null);
    this.#following = new AbortController();
    void this.#follow(this.#following.signal);
  }

  #end(): void {
    this.#following?.abort(null);
    this.#onEnd();
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const core = this.#core;
    for (let version: string | null = null; !signal.aborted && !core.isClosing;) {
      try {
        // A pending watch would keep the process alive.
        if (core.isUnreferenced) {
          this.#see(requestsOf(await readState(core, this.#name, signal)));
          await sleep(this.#core.timers, MINUTE_MS, { timer: 'unreferenced' });
        } else {
          const next = await nextState(core, this.#name, version, signal);
          version = next.version;
          this.#see(requestsOf(next.state));
        }
      } catch (error) {
        // The rights have changed. The schedule joins again when it next reads its records.
        if (error instanceof LockdError && error.code === 'LOCKD_UNAUTHORIZED') return this.#end();
        if (!signal.aborted)
          await sleep(this.#core.timers, core.isUnreferenced ? MINUTE_MS : RETRY_MS, { timer: 'unreferenced' });
      }
    }
  }

  #see(requests: readonly RerunRequest[]): void {
    this.#requests = requests;
    this.#taken = new Set(requests.map(({ id }) => id).filter((id) => this.#taken.has(id)));
    this.#offer();
  }

  #offer(): void {
    for (const request of this.#requests) {
      const serve = this.#schedules.get(request.name);
      if (serve === undefined || this.#taken.has(request.id)) continue;
      this.#taken.add(request.id);
      serve(request).catch(async () => {
        await sleep(this.#core.timers, RETRY_MS, { timer: 'unreferenced' });
        this.#taken.delete(request.id);
        this.#offer();
      });
    }
  }
}
