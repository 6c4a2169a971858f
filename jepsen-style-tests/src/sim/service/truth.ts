import { ENTRY_KIND } from '@lockd/raft';
import {
  COMMAND,
  type Command,
  decodeCommand,
  type KeyedAnswer,
  LockTable,
  OP,
  OPCODE,
  SESSION_COMMAND,
  type TableSink,
} from 'lockd/service';
import type { Counters } from '../world/counters.ts';
import { Violation } from '../world/violation.ts';
import { type KnownRequest, knownRequest } from './known-request.ts';
import type { LogEffects } from './log-effects.ts';

/** The reason for the end of requests whose session has expired. */
export const SESSION_EXPIRED = 'its session expired';

/** Events for the checkers. Each method is called in log order, when the first node applies the entry. */
export interface TruthEvents {
  /** Called when a steal with a notice period starts to wait, which notifies the holders. */
  asksHolders(request: KnownRequest): void;
  granted(request: KnownRequest): void;
  /** Called when a grant expires: its session expired, or its own lease or `maxHold` ran out. */
  endedByItself(request: KnownRequest, why: string): void;
  sessionExpired(session: number): void;
}

/** All events that `Truth`, the reference model of the committed log, reports. */
export interface LogEvents extends TruthEvents {
  /** Called for each command of the log, before the events for its effects. */
  applies(command: Command, index: number): void;
  sessionOpened(session: number): void;
}

/**
 * A reference lock table, built from the committed log. Each entry is applied once, when the first node applies it. The
 * checks on its output use their own rules, and do not query the table.
 */
export class Truth implements TableSink {
  readonly table: LockTable = new LockTable();
  readonly #events: LogEvents;
  readonly #counters: Counters;
  readonly #effects: LogEffects | undefined;
  readonly #requests = new Map<number, Map<number, KnownRequest>>();
  /** The waiting requests of each lock, in log order. */
  readonly #queues = new Map<string, KnownRequest[]>();
  readonly #detached = new Set<number>();
  readonly #sessionOfNonce = new Map<string, number>();
  readonly #lastTokens = new Map<string, number>();
  /**
   * The first response to each operation, and the Raft term in which it was given. A retry must get the same response.
   */
  readonly #answers = new Map<string, { readonly text: string; readonly term: number }>();
  readonly #hashes = new Map<number, number>();
  #command: Command | undefined;
  #index = 0;
  #term = 0;
  #refusedEnds = 0;
  /** Requests that were cancelled before they arrived, by session and handle. */
  readonly #cancelledBefore = new Set<string>();
  readonly #whenDone = new Map<string, () => void>();
  /** For each lock name, the pending requests that may steal it. */
  readonly #thieves = new Map<string, Set<KnownRequest>>();
  /** Multi-lock grants that ended because only some of their locks were stolen. */
  readonly #robbed = new Set<KnownRequest>();
  /** Locks that may legitimately be reserved by `minHold` or `lockDelay`, because a holder has confirmed its grant. */
  readonly #reservable = new Set<string>();
  /** The requests that the log entry being applied has granted. */
  #newGrants: KnownRequest[] = [];
  /** Whether the log entry being applied breaks a deadlock, in which case it may grant a request out of FIFO order. */
  #breaksDeadlock = false;

  constructor(events: LogEvents, counters: Counters, effects?: LogEffects) {
    this.#effects = effects;
    this.#events = events;
    this.#counters = counters;
  }

  get index(): number {
    return this.#index;
  }

  /**
   * Applies a committed entry to the reference table. Every node calls this for every entry, but only the first call
   * for an index has an effect. The first byte of `entry` is its kind.
   */
  applies(index: number, term: number, entry: Uint8Array): void {
    if (index <= this.#index) return;
    this.#index = index;
    this.#term = term;
    if (entry[0] === ENTRY_KIND.format) {
      this.table.raiseLevel(entry[1] as number, index, term);
      this.#counters.add('cluster level raised');
      return;
    }
    const command = entry[0] === ENTRY_KIND.command ? decodeCommand(entry, 1) : undefined;
    if (command?.[OPCODE] === OP.compareState) this.#counters.add('states compared');
    if (command === undefined) {
      this.table.skip(index, term);
      return;
    }
    this.#events.applies(command, index);
    this.#before(command, index, term);
    this.#command = command;
    this.#newGrants = [];
    this.#breaksDeadlock = command[OPCODE] === OP.breakDeadlock;
    this.table.apply(command, index, term, this);
    for (const request of this.#newGrants) this.#judgeGrant(request);
    const { refusedEnds } = this.table.counters();
    if (refusedEnds > this.#refusedEnds) this.#counters.add('expiry refused', refusedEnds - this.#refusedEnds);
    this.#refusedEnds = refusedEnds;
  }

  /** Checks that a replica has the same state as the others at this index. */
  compare(node: string, index: number, stateHash: number): void {
    if (index === this.#index && !this.#hashes.has(index)) this.#hashes.set(index, this.table.quickHash());
    const known = this.#hashes.get(index);
    if (known === undefined) this.#hashes.set(index, stateHash);
    else if (known !== stateHash)
      throw new Violation('equal replicas', `${node} is in another state at index ${index} than others are there`);
  }

  /**
   * Checks a replica that was just restored. As the leader, it must hold back a session's renewals until the session's
   * node has applied every grant and steal so far. The state hash does not cover that index.
   */
  checkRestored(node: string, table: Pick<LockTable, 'index' | 'noticeIndexOf'>): void {
    for (const [session, requests] of this.#requests) {
      const noticeIndex = table.noticeIndexOf(session);
      if (noticeIndex === undefined) continue;
      for (const { grantedAt, endedAt, stolen } of requests.values())
        for (const at of stolen.length > 0 ? [grantedAt, endedAt] : [grantedAt])
          if (at > noticeIndex && at <= table.index)
            throw new Violation(
              'equal replicas',
              `${node} was restored at index ${table.index}, and has forgotten the notice of session ${session} at index ${at}`,
            );
    }
  }

  request(session: number, handle: number): KnownRequest | undefined {
    return this.#requests.get(session)?.get(handle);
  }

  // Commands of the log --------------------------------------------------------------------------------

  #before(command: Command, index: number, term: number): void {
    switch (command[OPCODE]) {
      case OP.acquire:
      case OP.acquireAll: {
        const session = command[COMMAND.acquire.session];
        const handle = command[COMMAND.acquire.seq];
        const requests = this.#requests.getOrInsertComputed(session, () => new Map<number, KnownRequest>());
        if (requests.has(handle)) return;
        const request = knownRequest(command, index, term);
        requests.set(handle, request);
        if (request.isThief)
          for (const name of request.names)
            this.#thieves.getOrInsertComputed(name, () => new Set<KnownRequest>()).add(request);
        return;
      }
      case OP.cancel: {
        const session = command[COMMAND.cancel.session];
        const handle = command[COMMAND.cancel.handle];
        const request = this.request(session, handle);
        if (request?.state === 'granted') this.#counters.add('cancel raced a grant');
        else if (request === undefined) {
          this.#whenDone.set(operationKey(command), () => {
            this.#counters.add('cancel overtook its acquire');
            this.#cancelledBefore.add(`${session} ${handle}`);
          });
        } else
          this.#whenDone.set(operationKey(command), () => {
            request.isCancelled = true;
            this.#over(request);
          });
        return;
      }
      case OP.release:
      case OP.extend:
      case OP.complete:
      case OP.confirm: {
        const request = this.request(command[SESSION_COMMAND.session], command[COMMAND.release.handle]);
        if (request?.reserves === true) this.#whenDone.set(operationKey(command), () => this.#mayReserve(request));
        return;
      }
      case OP.upgrade:
      case OP.downgrade: {
        const request = this.request(command[SESSION_COMMAND.session], command[COMMAND.upgrade.handle]);
        if (request === undefined) return;
        const isShared = command[OPCODE] === OP.downgrade;
        // Even a refused upgrade or downgrade proves that the client received the grant, so its `minHold` or
        // `lockDelay` applies.
        if (request.reserves) this.#mayReserve(request);
        this.#whenDone.set(operationKey(command), () => {
          request.isShared = isShared;
          request.isUpgraded = true;
          const root = this.request(request.session, request.hold);
          if (root !== undefined) root.isUpgraded = true;
        });
        return;
      }
      case OP.setLimit:
        this.#whenDone.set(operationKey(command), () =>
          this.#limit(command[COMMAND.setLimit.name], command[COMMAND.setLimit.limit]),
        );
        return;
      case OP.unreserve:
        this.#whenDone.set(operationKey(command), () => this.#freed(command[COMMAND.unreserve.name]));
        return;
      case OP.endSession:
        if (command[COMMAND.endSession.term] !== term) this.#counters.add('expiry of an earlier term in the log');
        return;
      default:
    }
  }

  // Events of the lock table ---------------------------------------------------------------------------

  sessionOpened(session: number, nonce: string): void {
    const known = this.#sessionOfNonce.get(nonce);
    if (known !== undefined && known !== session)
      throw new Violation('sessions end once', `session ${known} has ended, and its open is applied again: ${session}`);
    this.#sessionOfNonce.set(nonce, session);
    this.#events.sessionOpened(session);
  }

  openRefused(): void {}

  sessionAttached(session: number): void {
    this.#detached.delete(session);
  }

  attachRefused(): void {}

  sessionDetached(session: number): void {
    this.#detached.add(session);
  }

  sessionHeard(session: number): void {
    this.#detached.delete(session);
  }

  sessionEnded(session: number, reason: string): void {
    this.#counters.add(`session ended: ${reason}`);
    for (const request of this.#requests.get(session)?.values() ?? []) {
      if (reason === 'expired' && request.state === 'granted') this.#events.endedByItself(request, SESSION_EXPIRED);
      this.#over(request);
    }
    if (reason === 'expired') this.#events.sessionExpired(session);
  }

  answered(session: number, seq: number, value: unknown): void {
    this.#answer(session, seq, `ok ${JSON.stringify(value)}`);
    // An acquire that is answered without a grant is over. This happens if `once` finds that its job is already done.
    const request = this.request(session, seq);
    if (request !== undefined) this.#over(request);
    else this.#effects?.applied(session, seq, this.#index);
    const key = `${session} ${seq}`;
    this.#whenDone.get(key)?.();
    this.#whenDone.delete(key);
  }

  refused(
    session: number,
    seq: number,
    code: string,
    _message?: string,
    detail?: { readonly because?: string } | null,
  ): void {
    this.#judgeReservation(session, seq, detail?.because);
    // After a session has expired, every retry is refused. That does not contradict the earlier response.
    if (code !== 'LOCKD_SESSION_EXPIRED') this.#answer(session, seq, `refused ${code}`);
    if (code === 'LOCKD_DEADLOCK') this.#counters.add('deadlock: refused');
    const request = this.request(session, seq);
    if (request !== undefined) this.#over(request);
  }

  granted(
    session: number,
    handle: number,
    token: number,
    detail: { readonly slot?: number; readonly slots?: readonly number[]; readonly shares?: number } | null,
  ): void {
    this.#effects?.applied(session, handle, this.#index);
    // Skip keyed locks (locks without a session, as in the HTTP API), whose request id is 0. keyed-claims.ts checks
    // those.
    if (handle === 0) return;
    const request = this.request(session, handle);
    if (request === undefined)
      throw new Violation('at most once', `handle ${handle} of session ${session} is granted, but was never requested`);
    if (request.state === 'granted') {
      this.#counters.add('grant sent again after a reconnect');
      if (request.token !== token && !request.isUpgraded && detail?.shares === undefined)
        throw new Violation(
          'at most once',
          `handle ${handle} of session ${session} was granted with token ${request.token}, and again with ${token}`,
        );
      if (this.#term !== request.term) this.#counters.add('repeated request answered after failover');
      return;
    }
    this.#notCancelledBefore(request, 'is granted');
    if (request.state === 'over')
      throw new Violation(
        'at most once',
        `handle ${handle} of session ${session} is granted ${request.names.join(', ')}, and was over before${request.isCancelled ? ': cancelled' : ''}`,
      );
    const hasWaited = request.state === 'waiting';
    if (!hasWaited) this.#admitted(request);
    request.state = 'granted';
    request.token = token;
    request.grantedAt = this.#index;
    request.slots = detail?.slots ?? [detail?.slot ?? []].flat();
    request.hold = detail?.shares ?? handle;
    if (hasWaited && this.#term !== request.term) this.#counters.add('FIFO over a failover');
    this.#newGrants.push(request);
  }

  waiting(session: number, handle: number): void {
    const request = this.request(session, handle);
    if (request === undefined || request.state === 'waiting') {
      if (request !== undefined && request.term !== this.#term)
        this.#counters.add('repeated request answered after failover');
      return;
    }
    if (request.state !== 'asked')
      throw new Violation('at most once', `handle ${handle} of session ${session} waits, and was ${request.state}`);
    this.#notCancelledBefore(request, 'waits for');
    request.state = 'waiting';
    this.#admitted(request);
    for (const name of request.names) {
      this.#queues.getOrInsert(name, []).push(request);
    }
    if (request.stealAfterMs > 0) this.#events.asksHolders(request);
  }

  ended(session: number, handle: number, reason: string): void {
    const request = this.request(session, handle);
    if (request === undefined) return;
    if (request.state === 'granted' && (reason === 'lease-expired' || reason === 'max-hold'))
      this.#events.endedByItself(request, reason);
    if (reason === 'cancelled') request.isCancelled = true;
    if (reason === 'stolen') {
      request.stolen = this.#stolenFrom(request);
      if (request.stolen.length < request.names.length) this.#robbed.add(request);
    }
    this.#over(request);
  }

  wanted(): void {}

  keyedAnswered(lock: number, _attempt: number, answer: KeyedAnswer): void {
    this.#effects?.keyedAnswered(this.#command as Command, this.#index, lock, answer);
  }

  keyedExtended(): void {}

  deadlineStarted(): void {}

  deadlineEnded(): void {}

  workLeft(): void {}

  // Internals --------------------------------------------------------------------------------------------

  #admitted(request: KnownRequest): void {
    request.index = this.#index;
    request.term = this.#term;
  }

  #notCancelledBefore({ session, handle, names }: KnownRequest, what: string): void {
    if (this.#cancelledBefore.has(`${session} ${handle}`))
      throw new Violation(
        'at most once',
        `handle ${handle} of session ${session} ${what} ${names.join(', ')}, and was cancelled before it came`,
      );
  }

  #answer(session: number, seq: number, text: string): void {
    const key = `${session} ${seq}`;
    const known = this.#answers.get(key);
    if (known === undefined) {
      this.#answers.set(key, { text, term: this.#term });
      return;
    }
    if (known.text !== text)
      throw new Violation(
        'at most once',
        `operation ${seq} of session ${session} was answered ${known.text}, and repeated ${text}`,
      );
    if (known.term !== this.#term) this.#counters.add('repeated request answered after failover');
  }

  /** Returns which of a request's locks were stolen. */
  #stolenFrom({ names }: KnownRequest): readonly string[] {
    return names.filter((name) => (this.#thieves.get(name)?.size ?? 0) > 0);
  }

  /**
   * Records that a lock was stolen or unreserved, so it may be granted although a former holder still considers it
   * held.
   */
  #freed(name: string): void {
    for (const request of this.#robbed) if (request.names.includes(name)) request.stolen = [...request.stolen, name];
  }

  /** Applies `setLimit()`: sets the limit of every request that holds or waits for permits of the semaphore `name`. */
  #limit(name: string, limit: number): void {
    for (const requests of this.#requests.values())
      for (const request of requests.values())
        if (request.isPermit && request.state !== 'over' && request.names.includes(name)) request.limit = limit;
  }

  #mayReserve(request: KnownRequest): void {
    for (const name of request.names) this.#reservable.add(name);
  }

  /**
   * Checks a refusal due to `minHold` or `lockDelay`: some holder must have confirmed a grant of the lock.
   */
  #judgeReservation(session: number, seq: number, because: string | undefined): void {
    if (because !== 'minHold' && because !== 'delay') return;
    if (this.#answers.has(`${session} ${seq}`)) return;
    const { names = [] } = this.request(session, seq) ?? {};
    this.#counters.add('refused for a reservation');
    if (!names.some((name) => this.#reservable.has(name)))
      throw new Violation(
        'honest reservations',
        `${names.join(', ')} is reserved, but its holder never learned of the grant`,
      );
  }

  #judgeGrant(request: KnownRequest): void {
    if (!request.isShared && !request.isPermit) for (const name of request.names) this.#reservable.delete(name);
    const isReentry = request.hold !== request.handle;
    if (request.reserves && !request.confirms) this.#mayReserve(request);
    const root = this.request(request.session, request.hold);
    // `minHold` and `lockDelay` apply only once the client is known to have received the grant. A re-entrant acquire
    // proves that for the outer grant.
    if (isReentry && root !== undefined && (root.reserves || request.reserves)) this.#mayReserve(root);
    if (!request.isPrivileged && !this.#breaksDeadlock) this.#judgeTurn(request);
    if (!isReentry) this.#judgeToken(request);
    this.#leaveQueues(request);
    if (request.isThief)
      for (const name of request.names) {
        this.#thieves.get(name)?.delete(request);
        this.#freed(name);
      }
    this.#events.granted(request);
  }

  #judgeTurn(request: KnownRequest): void {
    const held = request.holding.flatMap((handle) => this.request(request.session, handle) ?? []);
    for (const name of request.names) {
      // A shared request made inside a shared lock of the same name bypasses the queue.
      if (request.isShared && held.some(({ names }) => names.includes(name))) continue;
      for (const other of this.#queues.get(name) ?? []) {
        // A caller that already holds locks may overtake a queued `acquireAll()` and the waiters behind it, because the
        // `acquireAll()` may be waiting for one of the caller's locks.
        if (request.holding.length > 0 && other.names.length > 1) break;
        if (other === request || other.index >= request.index || !this.#isInTheWay(other, request)) continue;
        throw new Violation(
          'first come, first served',
          `${name} is granted at index ${this.#index} to handle ${request.handle} of session ${request.session}, asked at ${request.index}, before handle ${other.handle} of session ${other.session}, asked at ${other.index}`,
        );
      }
    }
  }

  /**
   * Checks that a grant's fencing token is higher than earlier ones. Shared holders, and permits with different slots,
   * may have equal tokens.
   */
  #judgeToken({ names, slots, token, isShared, isPermit }: KnownRequest): void {
    for (const name of names)
      for (const what of [name, ...slots.map((slot) => `${name}#${slot}`)]) {
        const last = this.#lastTokens.get(what) ?? 0;
        const mayRepeat = isShared || (isPermit && what === name);
        if (token < last || (token === last && !mayRepeat))
          throw new Violation('monotonic tokens', `${what} is granted with token ${token} after ${last}`);
        this.#lastTokens.set(what, token);
      }
  }

  #isInTheWay(other: KnownRequest, request: KnownRequest): boolean {
    if (other.state !== 'waiting' || this.#detached.has(other.session)) return false;
    // A shared request may be granted before an earlier shared one, because the two do not exclude each other.
    return !(other.isShared && request.isShared);
  }

  #over(request: KnownRequest): void {
    if (request.state !== 'over') request.endedAt = this.#index;
    request.state = 'over';
    if (request.isThief) for (const name of request.names) this.#thieves.get(name)?.delete(request);
    this.#leaveQueues(request);
  }

  #leaveQueues(request: KnownRequest): void {
    for (const name of request.names) {
      const queue = this.#queues.get(name);
      const at = queue?.indexOf(request) ?? -1;
      if (at >= 0) queue?.splice(at, 1);
    }
  }
}

/** Identifies an operation of a session. */
function operationKey(command: readonly unknown[]): string {
  return `${command[SESSION_COMMAND.session] as number} ${command[SESSION_COMMAND.seq] as number}`;
}
