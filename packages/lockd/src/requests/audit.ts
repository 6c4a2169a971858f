import { shortened } from '@lockd/client/portable';
import { type AdminAnswer, type Identity, originalName } from '@lockd/client/protocol';
import { identityWords } from '../explain/owner-text.ts';
import type { Clock } from '../support/clock.ts';
import { auditLoggerOf, type LogFields, type Logger } from '../support/log.ts';
import type { Caller } from './responder.ts';

/** Client name that the `lockd` CLI sends in its `hello` message. `lockd run` sends another name. */
const COMMAND_CLIENT = 'lockd-cli';

/**
 * Whether the caller may use the connections and the memory that are reserved for operators. The client name is not
 * verified: any client can claim to be the CLI.
 */
export function isOperator({ client, credential }: Caller): boolean {
  return client === COMMAND_CLIENT && credential?.mayOperate !== false;
}

/**
 * Maximum audit log lines per minute, for each kind of event and each credential. Further events are only counted,
 * because an application may take locks by force all day. The limits for operators only protect the disk.
 */
const LINES_A_MINUTE = { application: 100, operator: 10_000, cluster: 10_000, denied: 10 } as const;
const MINUTE_MS = 60_000;
const MAX_TEXT_LENGTH = 200;

/** Requests of operators that change the cluster or copy all of it, and their texts for the log. */
const CHANGES: ReadonlyMap<string, string> = new Map([
  ['member-add', 'an operator added a member, or changed its address'],
  ['member-promote', 'an operator promoted a member to voter'],
  ['member-remove', 'an operator removed a member'],
  ['transfer-leader', 'an operator transferred leadership'],
  ['finish-upgrade', 'an operator finished the upgrade'],
  ['make-snapshot', 'an operator started a snapshot'],
  ['backup-open', 'an operator started a backup'],
]);
/** Error reasons after which the requested cluster change may still take effect. */
const INDETERMINATE_REASONS: ReadonlySet<unknown> = new Set(['unknown', 'stopping']);

/** The caller's name and reason, as the caller supplied them. They are not verified. */
export interface Statement {
  readonly by?: unknown;
  readonly reason?: unknown;
}

/** The holder that loses a lock. `token` is undefined if this node has no record of that holder. */
interface Victim {
  readonly session: number;
  readonly token?: number | undefined;
  readonly identity?: Identity | undefined;
}

type Kind = keyof typeof LINES_A_MINUTE;
type Operation = readonly [session: number, seq: number];

interface Budget {
  readonly sinceMs: number;
  lines: number;
  /** Logs the number of dropped lines. Undefined if there are none. */
  flush: (() => void) | undefined;
}

/** Logs when a client takes a lock by force, and when an operator changes the members or the leader. */
export class Audit {
  readonly #log: Logger;
  readonly #clock: Clock;
  /** Rate limit state by kind of event and credential, so that a flood from one source cannot suppress other lines. */
  readonly #budgets = new Map<string, Budget>();
  /** Callbacks for logged operations whose result is still pending. The rate limit bounds their number. */
  readonly #awaited = new Map<string, (existed: boolean | undefined) => void>();

  constructor(log: Logger, clock: Clock) {
    this.#log = auditLoggerOf(log);
    this.#clock = clock;
  }

  /**
   * Logs that a client takes a lock by force. `holder` had the lock when the request arrived, as far as this node knew.
   */
  tookByForce(lock: string, holder: Victim | undefined, caller: Caller, statement: Statement): void {
    this.#record(
      forcedBy(caller),
      holder === undefined
        ? 'a client steals a lock that is free or reserved'
        : 'a client steals a lock from its holder',
      caller,
      statement,
      { lock: originalName(lock) },
      holder,
    );
  }

  /**
   * Logs that a client deletes a lock of the Redis adapter that was not its own when the request arrived, as far as
   * this node knew.
   */
  deleted(lock: string, holder: Victim | undefined, caller: Caller): void {
    const message = `a client deletes a Redis lock ${holder === undefined ? 'that is free' : 'of another credential'}`;
    this.#record(forcedBy(caller), message, caller, {}, { lock: originalName(lock) }, holder);
  }

  /** Logs that a client ends a reservation. A former holder of the lock may still be at work. */
  unreserved(lock: string, caller: Caller, statement: Statement): void {
    this.#record(forcedBy(caller), 'a client ends the reservations of a lock', caller, statement, {
      lock: originalName(lock),
    });
  }

  /** Logs that a client removes the completion record of the job `key`, or resets a latch if `key` is undefined. */
  reset(lock: string, key: string | undefined, caller: Caller, statement: Statement, operation: Operation): void {
    const message = key === undefined ? 'a client resets a latch' : 'a client resets the completion of a job';
    const fields = { lock: originalName(lock), key: text(key) };
    if (this.#record(forcedBy(caller), message, caller, statement, fields))
      this.#awaitResult(operation, 'a reset', caller, fields);
  }

  /** Logs that a client revokes a permit. */
  revokedPermit(lock: string, holder: Victim, caller: Caller, statement: Statement, operation: Operation): void {
    const fields = { lock: originalName(lock) };
    if (this.#record(forcedBy(caller), 'a client revokes a permit', caller, statement, fields, holder))
      this.#awaitResult(operation, 'the revocation of a permit', caller, { ...fields, fromSession: holder.session });
  }

  endedSession(session: Victim, caller: Caller, statement: Statement): void {
    this.#record('operator', 'an operator ends a session', caller, statement, {}, session);
  }

  /** Logs that a request was refused for a missing right or the quota. */
  denied(caller: Caller, reason: string): void {
    this.#record('denied', 'the access file denies a request', caller, {}, { denial: reason });
  }

  /** Logs what an operator has changed. Does nothing if `op` changes nothing, or was refused. */
  operated(op: string, args: Statement & { readonly name?: unknown }, answer: AdminAnswer, caller: Caller): void {
    const change = CHANGES.get(op);
    const isIndeterminate = !answer.ok && INDETERMINATE_REASONS.has(answer.reason);
    if (change === undefined || !(answer.ok || isIndeterminate)) return;
    const member = text(args.name) ?? text(answer['leader']);
    this.#record('cluster', change, caller, args, { member, outcome: isIndeterminate ? 'not known' : undefined });
  }

  /** Writes one audit log line. Returns false if the rate limit has dropped the line. */
  #record(
    kind: Kind,
    message: string,
    caller: Caller,
    { by, reason }: Statement,
    fields: LogFields,
    victim?: Victim,
  ): boolean {
    const { address = 'this process', certificate, client, token, identity } = caller;
    const credential = caller.credential?.name;
    if (!this.#spend(kind, credential, token)) return false;
    this.#log[kind === 'denied' ? 'warn' : 'info'](message, {
      ...fields,
      from: processText(victim?.identity),
      credential,
      by: text(by),
      process: processText(identity),
      address,
      client: text(client),
      clientToken: token,
      certificate: text(certificate),
      reason: text(reason),
      fromSession: victim?.session,
      fromToken: victim?.token,
    });
    return true;
  }

  #spend(kind: Kind, credential: string | undefined, token: string | undefined): boolean {
    const nowMs = this.#clock.nowMs();
    const key = JSON.stringify([kind, credential, token]);
    let budget = this.#budgets.get(key);
    if (budget === undefined || nowMs - budget.sinceMs >= MINUTE_MS) {
      budget?.flush?.();
      budget = { sinceMs: nowMs, lines: 0, flush: undefined };
      this.#budgets.set(key, budget);
    }
    if (++budget.lines <= LINES_A_MINUTE[kind]) return true;
    if (budget.flush === undefined) this.#countDropped(budget, kind, { credential, clientToken: token });
    return false;
  }

  /**
   * Logs that the audit log's rate limit was reached, and schedules a line with the number of dropped lines for the end
   * of the minute. A crash loses only that number.
   */
  #countDropped(budget: Budget, kind: Kind, fields: LogFields): void {
    const what = kind === 'denied' ? 'denied requests' : 'forced operations';
    const level = kind === 'denied' ? 'warn' : 'info';
    this.#log[level](`audit log rate limit reached: further ${what} are only counted in this minute`, {
      kind,
      ...fields,
    });
    const cancel = this.#clock.after(budget.sinceMs + MINUTE_MS - this.#clock.nowMs(), () => budget.flush?.());
    budget.flush = () => {
      cancel();
      const notLogged = budget.lines - LINES_A_MINUTE[kind];
      this.#log[level](`audit log rate limit reached: some ${what} were not logged`, { notLogged, kind, ...fields });
      budget.flush = undefined;
      budget.lines = LINES_A_MINUTE[kind];
    };
  }

  /**
   * A request is logged before it is applied. This logs a second line if the request then had no effect, or if its
   * result is unknown.
   */
  #awaitResult([session, seq]: Operation, what: string, caller: Caller, fields: LogFields): void {
    const key = `${session}/${seq}`;
    if (this.#awaited.has(key)) return;
    const cancel = this.#clock.after(MINUTE_MS, () => this.#awaited.get(key)?.(undefined));
    this.#awaited.set(key, (existed) => {
      cancel();
      this.#awaited.delete(key);
      if (existed === true) return;
      const message =
        existed === false ? `${what} found nothing, and had no effect` : `the result of ${what} is not known`;
      this.#log.info(message, { ...fields, credential: caller.credential?.name, address: caller.address });
    });
  }

  /** Call this with the result of each operation that the lock table applies. */
  answered(session: number, seq: number, value: unknown): void {
    if (this.#awaited.size > 0)
      this.#awaited.get(`${session}/${seq}`)?.((value as { existed?: boolean } | null)?.existed);
  }

  /** Logs the pending counts of dropped lines, and the operations whose result is still unknown. */
  stop(): void {
    for (const budget of this.#budgets.values()) budget.flush?.();
    for (const finish of this.#awaited.values()) finish(undefined);
  }
}

function processText(identity: Identity | undefined): string | undefined {
  return identityWords(identity ?? {}).join(', ') || undefined;
}

function forcedBy({ client, credential }: Caller): Kind {
  return client === COMMAND_CLIENT || credential?.isAdmin === true ? 'operator' : 'application';
}

/** Shortens a text that the caller wrote. Returns undefined if it is empty or no string. */
function text(value: unknown): string | undefined {
  return typeof value === 'string' && value !== '' ? shortened(originalName(value), MAX_TEXT_LENGTH) : undefined;
}
