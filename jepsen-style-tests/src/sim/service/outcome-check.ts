import { LockdError } from '@lockd/client';
import { type ClientMessage, OPERATION, REQUEST, TYPE } from '@lockd/client/protocol';
import type { World } from '@lockd/raft/testing';
import { seconds } from '../../checker/describe.ts';
import type { MessageObserver } from '../../workload/transport-tap.ts';
import { Violation } from '../world/violation.ts';
import type { Effect, LogEffects } from './log-effects.ts';

/** One call of the SDK. */
export interface CallRecord {
  readonly what: string;
  readonly beganUs: number;
  /** The lease that a keyed call asks for. */
  readonly leaseMs: number;
  state: 'pending' | 'succeeded' | 'failed';
  /** Set if the call has rejected with `not-applied`. */
  denial?: string;
}

/** These are still sent after their call has timed out or was aborted. */
const SENT_LATE: ReadonlySet<string> = new Set(['release', 'extend', 'upgrade', 'downgrade']);

/**
 * Compares one client's `not-applied` errors with the committed log. The wire does not name the call behind a request,
 * so the two are matched by their subject and time. An effect is a violation if every matching call has denied it.
 *
 * A false outcome can hide behind a simultaneous, equal call of the same client, or behind an earlier one with the same
 * key. Schedules do not run in the world `service`.
 */
export class OutcomeCheck implements MessageObserver {
  deniedCount = 0;
  readonly #name: string;
  readonly #world: Pick<World, 'nowUs'>;
  readonly #calls = new Map<string, CallRecord[]>();
  /** The calls that may have sent each operation, by session and sequence number. */
  readonly #senders = new Map<string, readonly CallRecord[]>();

  constructor(name: string, world: Pick<World, 'nowUs'>) {
    this.#name = name;
    this.#world = world;
  }

  /** `subject` is the request's type, followed by its names, its session and handle, or the hash of its key. */
  began(what: string, subject: readonly unknown[], leaseMs = 0): CallRecord {
    const call: CallRecord = { what, beganUs: this.#world.nowUs, leaseMs, state: 'pending' };
    this.#callsOf(subject).push(call);
    return call;
  }

  failed(call: CallRecord, error: unknown): void {
    call.state = 'failed';
    if (!(error instanceof LockdError) || error.outcome !== 'not-applied') return;
    this.deniedCount++;
    call.denial = `${call.what} of ${this.#name}, called at ${at(call.beganUs)}, rejected with ${error.code} and \`not-applied\` at ${at(this.#world.nowUs)}`;
  }

  sent(message: ClientMessage): void {
    const subject = subjectOf(message);
    const operation = `${message[OPERATION.session] as number} ${message[OPERATION.seq] as number}`;
    if (subject === undefined || this.#senders.has(operation)) return;
    const [type] = subject;
    const calls = this.#callsOf(subject);
    const senders = calls.filter(
      ({ state, denial }) => state === 'pending' || (SENT_LATE.has(type) && state === 'failed' && denial === undefined),
    );
    this.#senders.set(operation, senders.length > 0 ? senders : this.#causesOf(subject));
  }

  /** Returns the calls that may have caused a request for which no call of its own type is pending. */
  #causesOf([type, ...target]: readonly [string, ...unknown[]]): readonly CallRecord[] {
    const callsOf = (of: string): CallRecord[] => this.#callsOf([of, ...target]);
    // The SDK releases a lost lock by itself.
    if (type === 'release') return [];
    if (type === 'set-limit') return callsOf('acquire').filter(({ state }) => state === 'pending');
    // The adapter restarts or releases the lock of an acquire whose response is late.
    const isOfAcquire = type === 'redis-extend' || type === 'redis-release';
    const sinceUs = (isOfAcquire ? callsOf('redis-acquire').at(-1)?.beganUs : undefined) ?? 0;
    return callsOf(type)
      .slice(-1)
      .filter(({ beganUs }) => beganUs >= sinceUs);
  }

  received(): void {}

  /** Throws a `Violation`. Call it when the run has ended, because a request can be applied after its error. */
  judge(effects: LogEffects): void {
    for (const [operation, senders] of this.#senders) requireAdmitted(senders, effects.ofSessions.get(operation));
    for (const { type, key, leaseMs, index, atUs } of effects.ofKeys) {
      const earlier = (of: string): CallRecord[] =>
        this.#calls.get([of, key].join())?.filter(({ beganUs }) => beganUs <= atUs) ?? [];
      // A node adds a sixth of the time since the request, on a clock that may be fast.
      const asksForLease = (call: CallRecord): boolean =>
        call.leaseMs <= leaseMs && leaseMs <= call.leaseMs + Math.ceil((atUs - call.beganUs) / 5000);
      // A node also extends a lock for which an acquire has waited.
      const extenders = (): CallRecord[] => [...earlier(type), ...earlier('keyed-acquire')].filter(asksForLease);
      requireAdmitted(type === 'keyed-extend' ? extenders() : earlier(type), { index, atUs });
    }
  }

  #callsOf(subject: readonly unknown[]): CallRecord[] {
    const calls = this.#calls.getOrInsert(subject.join(), []);
    return calls;
  }
}

function requireAdmitted(senders: readonly CallRecord[], effect: Effect | undefined): void {
  const denial = senders[0]?.denial;
  if (effect === undefined || denial === undefined || senders.some((call) => call.denial === undefined)) return;
  throw new Violation('true outcomes', `${denial}, but entry ${effect.index} applied it at ${at(effect.atUs)}`);
}

/** Undefined unless the message is a session's operation that a call sends directly. */
function subjectOf(message: ClientMessage): readonly [type: string, ...unknown[]] | undefined {
  switch (message[TYPE]) {
    case 'acquire':
    case 'acquire-all':
      return ['acquire', message[REQUEST.acquire.name]];
    case 'release':
    case 'extend':
    case 'upgrade':
    case 'downgrade':
      return [message[TYPE], message[OPERATION.session], message[REQUEST.release.handle]];
    case 'set-limit':
    case 'count-down':
    case 'unreserve':
    case 'reset-completion':
    case 'reset-latch':
    case 'revoke-permit':
    case 'redis-acquire':
    case 'redis-extend':
    case 'redis-release':
      return [message[TYPE], message[REQUEST.unreserve.name]];
    case 'redis-delete':
      return ['redis-release', message[REQUEST['redis-delete'].names]];
    default:
      return undefined;
  }
}

function at(us: number): string {
  return seconds(1000 * us, 0);
}
