import { type AdminAnswer, type Identity, originalName, shortened } from '@lockd/client/protocol';
import type { Clock } from '../support/clock.ts';
import type { LogFields, Logger } from '../support/log.ts';
import { identityWords } from '../support/owner-text.ts';
import type { Caller } from './responder.ts';

/** Name that the `lockd` command gives in its hello. `lockd run` has another name. */
const COMMAND_CLIENT = 'lockd-cli';

/** Whether the caller may use the connections and the memory that are reserved for operators. Any client can send the command's name. */
export function isOperator({ client, credential }: Caller): boolean {
  return client === COMMAND_CLIENT && credential?.mayOperate !== false;
}

/**
 * Lines for each kind of event and each credential. Further events are only counted, because an application may take locks by force all day. The limits
 * for operators only protect the disk.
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
/** After one of these refusals the change may still happen. */
const INDETERMINATE_REASONS: ReadonlySet<unknown> = new Set(['unknown', 'stopping']);

/** Who asks, and why, in the caller's own words. Nothing checks them. */
export interface Statement {
  readonly by?: unknown;
  readonly reason?: unknown;
}

/** Who loses a lock. `token` is undefined if this node knows no such holder. */
interface Victim {
  readonly session: number;
  readonly token?: number | undefined;
  readonly identity?: Identity | undefined;
}

type Kind = keyof typeof LINES_A_MINUTE;

/** Logs when a client takes a lock by force, and when an operator changes the members or the leader. */
export class Audit {
  readonly #log: Logger;
  readonly #clock: Clock;
  /** By kind and credential, so that a flood of one cannot hide the others. */
  readonly #budgets = new Map<string, { readonly sinceMs: number; lines: number }>();

  constructor(log: Logger, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  /** Logs that a client takes a lock by force. `holder` had the lock when the request arrived, as far as this node knew. */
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

  /** Logs that a client deletes a lock of the Redis adapter that was not its own when the request arrived, as far as this node knew. */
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

  /** Logs that a client removes the completion of `key`. Without a key, it resets the latch. */
  reset(lock: string, key: string | undefined, caller: Caller, statement: Statement): void {
    const message = key === undefined ? 'a client resets a latch' : 'a client resets the completion of a job';
    this.#record(forcedBy(caller), message, caller, statement, { lock: originalName(lock), key: text(key) });
  }

  /** Logs that a client revokes a permit. */
  revokedPermit(lock: string, holder: Victim, caller: Caller, statement: Statement): void {
    this.#record(
      forcedBy(caller),
      'a client revokes a permit',
      caller,
      statement,
      { lock: originalName(lock) },
      holder,
    );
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

  #record(
    kind: Kind,
    message: string,
    caller: Caller,
    { by, reason }: Statement,
    fields: LogFields,
    victim?: Victim,
  ): void {
    const nowMs = this.#clock.nowMs();
    const { address = 'this process', certificate, client, token, identity } = caller;
    const credential = caller.credential?.name;
    const key = JSON.stringify([kind, credential, token]);
    let budget = this.#budgets.get(key);
    if (budget === undefined || nowMs - budget.sinceMs >= MINUTE_MS) {
      const notLogged = (budget?.lines ?? 0) - LINES_A_MINUTE[kind];
      if (notLogged > 0 && kind !== 'denied')
        this.#log.info('audit log rate limit reached: some forced operations were not logged', {
          notLogged,
          kind,
          credential,
        });
      budget = { sinceMs: nowMs, lines: 0 };
      this.#budgets.set(key, budget);
    }
    if (++budget.lines > LINES_A_MINUTE[kind]) return;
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
