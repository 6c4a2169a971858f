import {
  type AdminAnswer,
  type ClientMessage,
  escapeLoneSurrogates,
  LIMITS,
  type Member,
  type NameInfo,
  type NodeStatus,
} from '@lockd/client/protocol';
import type { TurnSchedule } from '@lockd/raft/node';
import type { Connection } from '../gateway/connection.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import type { Clock } from '../support/clock.ts';
import type { Audit } from './audit.ts';
import { GATEWAY_LIMITS } from './limits.ts';
import { NO_LEADER } from './local-session.ts';
import type { Reads } from './reads.ts';

/** Costs in rows: of the search for what one holder waits for, and of holders that are skipped. */
const ROWS_OF_WAITS = 100;
const WALKED_PER_ROW = 100;

export type ReadMessage = Extract<ClientMessage, readonly ['inspect' | 'list', ...unknown[]]>;

export interface QueryDependencies {
  readonly turns: Pick<TurnSchedule, 'wakeToSend'>;
  readonly clock: Clock;
  readonly table: LockTable;
  readonly reads: Reads;
  readonly cluster: { members(): readonly Member[] };
  readonly health: StatusSource;
  readonly operations: OperatorRequests;
  readonly audit: Audit;
}

export interface StatusSource {
  /** Returns the state of this node. `members` are those that the gateway tells its clients. */
  status(members: readonly Member[]): NodeStatus;
}

export interface OperatorRequests {
  /** Handles an operator's request. Calls `answer` once. */
  request(op: string, args: Readonly<Record<string, unknown>>, answer: (value: AdminAnswer) => void): void;
}

/** Handles requests that change no lock: linearizable reads, this node's status, and requests of operators. */
export class Queries {
  readonly #dependencies: QueryDependencies;
  /** Messages whose reads are confirmed, so that they may be answered. Bounded by `maxRequestsPerConnection`. */
  readonly #confirmed: { readonly connection: Connection; readonly message: ReadMessage }[] = [];
  /** The answer to the first message in `#confirmed` if that is a `list`, which takes several turns. */
  #listing: Generator<void, NameInfo[], void> | undefined;

  constructor(dependencies: QueryDependencies) {
    this.#dependencies = dependencies;
  }

  status(connection: Connection, id: number): void {
    const { health, cluster } = this.#dependencies;
    connection.send(['result', id, health.status(cluster.members())]);
  }

  read(connection: Connection, message: ReadMessage): void {
    const id = message[1];
    if (!this.#admit(connection, id)) return;
    this.#dependencies.reads.add({
      answer: () => this.#answerLater(connection, message),
      fail: (reason) => {
        connection.requestCount--;
        if (reason === 'no-leader') connection.sendError(0, id, 'LOCKD_NO_QUORUM', NO_LEADER, 'not-applied', true);
        else connection.sendError(0, id, 'LOCKD_OVERLOADED', 'too many reads wait', 'not-applied', true);
      },
    });
  }

  admin(connection: Connection, id: number, op: string, args: Readonly<Record<string, unknown>>): void {
    if (!this.#admit(connection, id)) return;
    const { operations, audit } = this.#dependencies;
    operations.request(op, args, (value) => {
      audit.operated(op, args, value, connection.caller);
      connection.requestCount--;
      connection.send(['result', id, value]);
    });
  }

  /** Counts one more request of this connection, or refuses it. Returns whether it was counted. */
  #admit(connection: Connection, id: number): boolean {
    if (connection.requestCount >= GATEWAY_LIMITS.maxRequestsPerConnection) {
      connection.sendError(0, id, 'LOCKD_OVERLOADED', 'too many requests without an answer', 'not-applied', true);
      return false;
    }
    connection.requestCount++;
    return true;
  }

  #answerLater(connection: Connection, message: ReadMessage): void {
    this.#confirmed.push({ connection, message });
    this.#dependencies.turns.wakeToSend();
  }

  /**
   * Called at the end of each turn. Answers only so much that requests for many rows do not delay heartbeats. Returns
   * whether there is more to answer.
   */
  answerSome(): boolean {
    let rows = 0;
    let done = 0;
    while (rows < GATEWAY_LIMITS.maxRowsPerTurn) {
      const next = this.#confirmed[done];
      if (next === undefined) break;
      const { connection, message } = next;
      if (connection.state !== 'closed' || this.#listing !== undefined) rows += this.#answer(connection, message);
      if (this.#listing !== undefined) break;
      done++;
      connection.requestCount--;
    }
    // All at once: each `shift` would move the whole rest, which may be very long after an election.
    if (done > 0) this.#confirmed.splice(0, done);
    return this.#confirmed.length > 0;
  }

  /** Returns the cost of the answer, in rows. */
  #answer(connection: Connection, message: ReadMessage): number {
    const { table, clock } = this.#dependencies;
    if (message[0] === 'inspect') {
      const info = table.inspect(lookedFor(message[2]), clock.wallMs()) ?? nothingOn(message[2], table.index);
      connection.send(['result', message[1], info]);
      // To find what it shows, `inspect` may walk past all holders and reservations.
      const walked = info.reservationCount === undefined ? 0 : info.holderCount + info.reservationCount;
      const waits = info.holders.filter(({ waitsFor }) => waitsFor !== undefined).length * ROWS_OF_WAITS;
      return 1 + info.holders.length + info.waiters.length + waits + Math.floor(walked / WALKED_PER_ROW);
    }
    const [, id, prefix, limit, after] = message;
    this.#listing ??= table.list(
      lookedFor(prefix),
      Math.min(limit, LIMITS.maxRowsPerList),
      after === null ? undefined : lookedFor(after),
      clock.wallMs(),
    );
    const step = this.#listing.next();
    if (step.done === true) {
      this.#listing = undefined;
      connection.send(['result', id, step.value]);
    }
    // A `list` looks at every name, however few it returns.
    return GATEWAY_LIMITS.maxRowsPerTurn;
  }
}

/**
 * Returns a name, or the beginning of one, in the form that the table uses. Cuts texts that are longer than any name,
 * because escaping 4 MiB is slow. A cut text still equals, begins and precedes the same names.
 */
function lookedFor(name: string): string {
  return escapeLoneSurrogates(name.slice(0, LIMITS.maxNameBytes + 1));
}

function nothingOn(name: string, index: number): NameInfo {
  return { name, kind: 'lock', limit: null, holders: [], waiters: [], holderCount: 0, waiterCount: 0, index };
}
