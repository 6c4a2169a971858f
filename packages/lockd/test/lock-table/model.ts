/**
 * A naive model of the lock table: linear searches, no caches, no limits, and responses are kept forever. It is written
 * from the documented behavior, not from the code, so a bug in either shows up as a difference.
 */
import type { Command, Options } from '../../src/lock-table/commands/definitions.ts';

export interface ModelRequest {
  readonly session: number;
  readonly handle: number;
  readonly names: readonly string[];
  limit: number;
  mode: number;
  state: 'waiting' | 'held' | 'over';
  place: number;
  token: number;
  slot: number;
  /** For permits: all slots of the grant. `count` is how many were asked for. */
  slots: number[];
  readonly count: number;
  leaseMs: number;
  generation: number;
  readonly maxHoldMs: number;
  readonly minHoldMs: number;
  lockDelayMs: number;
  /** Of the `minHold`s of all re-entries, the one that ends last. */
  inner: { readonly ms: number; readonly step: number };
  readonly onceKey: string;
  steal: boolean;
  /**
   * Whether the request is a steal whose notice period is running. It evicts only grants with numbers up to
   * `takesUpTo`.
   */
  asks: boolean;
  readonly takesUpTo: number;
  /** The grants that the caller of this request already holds. */
  readonly holding: readonly ModelRequest[];
  grantNumber: number;
  /** For a re-entry: the outer request, which holds the lock. */
  readonly root: ModelRequest | undefined;
  /** The owner has not confirmed the grant yet. If the grant ends before that, it leaves no reservation. */
  isUnconfirmed: boolean;
  /** Whether the outer acquire was released while re-entries still hold the lock. */
  isOrphan: boolean;
  /** A shared request that bypassed the queue, because its caller already held the name shared. */
  bypasses: boolean;
}

/** Keeps a name reserved after a grant. With `minHold` it exists during the grant too. */
export interface ModelReservation {
  readonly name: string;
  readonly mode: number;
  readonly slot: number;
  readonly why: 'minHold' | 'delay';
  readonly of: ModelRequest;
  /** Whether the grant has ended, so that only the reservation is left. */
  isAlone: boolean;
  /** The reservation ends when the former holder has released all of these acquires. */
  readonly revoked?: Set<number>;
}

export interface ModelSession {
  readonly id: number;
  readonly nonce: string;
  readonly bound: boolean;
  readonly releases: boolean;
  epoch: number;
  attachment: number;
  detached: boolean;
  acked: number;
  readonly answers: Map<number, string>;
}

const EXCLUSIVE = 0;
const SHARED = 1;
const PERMIT = 2;
const LATCH = 3;

export class Model {
  readonly sessions: ModelSession[] = [];
  readonly endedNonces = new Set<string>();
  requests: ModelRequest[] = [];
  reservations: ModelReservation[] = [];
  readonly limits = new Map<string, number>();
  completions: { key: string; generation: number }[] = [];
  /** The immediate response to the last command, if any. */
  answer: string | undefined;
  index = 0;
  term = 0;
  steps = 0;
  grants = 0;
  readonly latches = new Map<string, Set<string>>();
  readonly level: number;

  constructor(level: number) {
    this.level = level;
  }

  session(id: number): ModelSession | undefined {
    return this.sessions.find((session) => session.id === id);
  }

  request(session: number, handle: number): ModelRequest | undefined {
    return this.requests.find((request) => request.session === session && request.handle === handle);
  }

  apply(command: Command, index: number, term: number): void {
    this.index = index;
    this.term = term;
    this.answer = undefined;
    switch (command[0]) {
      case 20:
        this.open(command[1], command[4]);
        break;
      case 21: {
        const session = this.session(command[1]);
        if (session === undefined) this.answer = 'LOCKD_SESSION_EXPIRED';
        else if (session.nonce !== command[2]) this.answer = 'LOCKD_UNAUTHORIZED';
        else if (session.bound) this.answer = 'LOCKD_INVALID';
        else if (command[3] <= session.epoch) this.answer = 'LOCKD_CONFLICT';
        else {
          session.epoch = command[3];
          session.attachment = index;
          session.detached = false;
          this.answer = 'attached';
        }
        break;
      }
      case 22: {
        const session = this.session(command[1]);
        if (session === undefined || session.epoch !== command[2]) break;
        if (session.releases) this.end(session, false);
        else session.detached = true;
        break;
      }
      case 30: {
        const session = this.session(command[1]);
        if (session !== undefined && command[2] === term && command[3] === session.attachment) this.end(session, false);
        break;
      }
      case 31: {
        const request = this.requests.find(
          (r) => r.session === command[1] && r.handle === command[2] && r.root === undefined,
        );
        if (
          request?.state === 'held' &&
          request.leaseMs > 0 &&
          command[3] === term &&
          command[4] === request.generation
        ) {
          this.endHold(request, 'lease-expired', true);
        }
        break;
      }
      case 32: {
        const request = this.request(command[1], command[2]);
        if (request?.state === 'waiting' && command[3] === term) this.over(request, 'ended:wait-timeout');
        break;
      }
      case 41: {
        const request = this.request(command[1], command[2]);
        if (request?.state !== 'waiting' || !request.asks || command[3] !== term) break;
        request.asks = false;
        request.steal = true;
        break;
      }
      case 33: {
        const request = this.requests.find(
          (r) => r.session === command[1] && r.handle === command[2] && r.root === undefined,
        );
        if (request?.state === 'held' && request.maxHoldMs > 0 && command[3] === term)
          this.endHold(request, 'max-hold', true);
        break;
      }
      case 35:
        if (command[3] === term) {
          this.completions = this.completions.filter((c) => !(c.key === command[1] && c.generation === command[2]));
        }
        break;
      case 34:
      case 36:
      case 37:
      case 38:
        break;
      case 39:
        this.steps++;
        break;
      case 40:
      case 42:
        break;
      default:
        // The model does not cover keyed locks, which have their own tests.
        this.operation(command as Parameters<typeof this.operation>[0]);
    }
    this.grantAll();
    this.forgetEmptyNames();
  }

  /** `endReserve` identifies a reservation by a number that is internal to the table, so the test passes it in. */
  endReservation(reservation: ModelReservation, index: number, term: number): void {
    this.index = index;
    this.term = term;
    this.answer = undefined;
    this.reservations = this.reservations.filter((other) => other !== reservation);
    this.grantAll();
    this.forgetEmptyNames();
  }

  private open(nonce: string, flags: number): void {
    const before = this.sessions.find((session) => session.nonce === nonce);
    if (before !== undefined) {
      if (before.detached && before.bound) {
        this.answer = 'LOCKD_SESSION_EXPIRED';
        return;
      }
      if (before.epoch === 1 && before.detached) {
        before.detached = false;
        before.attachment = this.index;
      }
      this.answer = `opened:${before.id}`;
      return;
    }
    if (this.endedNonces.has(nonce)) {
      this.answer = 'LOCKD_SESSION_EXPIRED';
      return;
    }
    this.sessions.push({
      id: this.index,
      nonce,
      bound: (flags & 3) !== 0,
      releases: (flags & 2) !== 0,
      epoch: 1,
      attachment: this.index,
      detached: false,
      acked: 0,
      answers: new Map(),
    });
    this.answer = `opened:${this.index}`;
  }

  private operation(
    command: Extract<
      Command,
      readonly [1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9 | 10 | 11 | 12 | 13 | 14 | 15 | 16, ...unknown[]]
    >,
  ): void {
    const [, id, epoch, seq, acked] = command;
    const session = this.session(id);
    if (session === undefined) {
      this.answer = 'LOCKD_SESSION_EXPIRED';
      return;
    }
    if (epoch !== session.epoch || acked >= seq) return;
    if (session.detached && !session.bound) {
      session.detached = false;
      session.attachment = this.index;
    }
    session.acked = Math.max(session.acked, acked);
    if (seq > session.acked + 1024) {
      this.answer = 'LOCKD_LIMIT';
      return;
    }
    const request = this.request(id, seq);
    if (request !== undefined && request.state !== 'over' && !request.isOrphan) {
      // The request may have been skipped while its session was detached, and may be grantable now.
      this.grantAll();
      this.answer = this.stateOf(request);
      return;
    }
    if (seq <= session.acked) return;
    const before = session.answers.get(seq);
    if (before !== undefined) {
      this.answer = before;
      return;
    }
    const answer = this.operate(session, seq, command);
    this.grantAll();
    const made = this.request(id, seq);
    if (answer !== undefined) session.answers.set(seq, answer);
    this.answer = answer ?? (made === undefined ? undefined : this.stateOf(made));
  }

  /** Returns the answer, or undefined if the answer is the state of the request that the operation made. */
  private operate(session: ModelSession, seq: number, command: Command): string | undefined {
    if (session.detached && command[0] <= 2) return 'LOCKD_SESSION_EXPIRED';
    if (command[0] === 3 || (command[0] === 4 && command[5] < seq)) {
      for (const { of, revoked } of this.reservations) if (of.session === session.id) revoked?.delete(command[5]);
      this.reservations = this.reservations.filter(({ revoked }) => revoked?.size !== 0);
    }
    switch (command[0]) {
      case 1:
        return this.acquire(session, seq, [command[5]], command[6], command[7] ?? 0, command[8]);
      case 2:
        return this.acquire(session, seq, command[5], command[6], command[7], command[8]);
      case 4: {
        if (command[5] >= seq) return 'LOCKD_INVALID';
        const request = this.request(session.id, command[5]);
        if (request === undefined || request.state === 'over') {
          if (!session.answers.has(command[5]) && command[5] > session.acked)
            session.answers.set(command[5], 'ended:cancelled');
        } else if (request.state === 'waiting') {
          this.over(request, 'ended:cancelled');
        } else if (!request.isOrphan) {
          if (this.level >= 2) request.isUnconfirmed = true;
          this.release(request);
          if (this.level >= 2) return 'ok:"granted"';
        }
        return 'ok:null';
      }
      case 8: {
        if (this.level >= 2) {
          if (!this.stands(command[5])) return 'LOCKD_CONFLICT';
          for (const r of this.requests) if (r.mode === PERMIT && r.names.includes(command[5])) r.limit = command[6];
          return `ok:${JSON.stringify({ limit: command[6] })}`;
        }
        const limit = this.limits.get(command[5]);
        if (limit !== undefined) {
          this.limits.set(command[5], command[6]);
          return `ok:${JSON.stringify({ limit: command[6] })}`;
        }
        return this.stands(command[5]) ? 'LOCKD_KIND_MISMATCH' : 'LOCKD_CONFLICT';
      }
      case 10:
        this.end(session, true);
        return 'ok:null';
      case 13: {
        const keys = this.latches.get(command[5]) ?? new Set();
        this.latches.set(command[5], keys.add(command[6]));
        return `ok:${JSON.stringify({ counted: keys.size })}`;
      }
      case 14: {
        const existed = this.isCompleted(command[5], command[6]);
        this.completions = this.completions.filter(
          ({ key }) => key !== `${command[5].length}:${command[5]}${command[6]}`,
        );
        return `ok:${JSON.stringify({ existed })}`;
      }
      case 15:
        return `ok:${JSON.stringify({ existed: this.latches.delete(command[5]) })}`;
      case 16: {
        const permit = this.holdersOf(command[5]).find(
          (r) => r.mode === PERMIT && r.session === command[6] && r.handle === command[7],
        );
        if (permit !== undefined) {
          permit.lockDelayMs = Math.max(permit.lockDelayMs, command[8]);
          this.endHold(permit, 'forced', true);
        }
        return `ok:${JSON.stringify({ existed: permit !== undefined })}`;
      }
      case 12: {
        const alone = this.reservations.filter((r) => r.name === command[5] && r.isAlone);
        this.reservations = this.reservations.filter((r) => !alone.includes(r));
        // A grant that has left both a `minHold` and a `lockDelay` reservation counts only once.
        return `ok:${JSON.stringify({ ended: new Set(alone.map((r) => r.of)).size, isMore: false })}`;
      }
      default:
    }
    const handle = command[5] as number;
    const request = this.request(session.id, handle);
    if (request?.state !== 'held' || request.isOrphan) return 'LOCKD_NOT_HELD';
    const root = request.root ?? request;
    request.isUnconfirmed = false;
    switch (command[0]) {
      case 11:
        return 'ok:null';
      case 3:
        this.release(request);
        return 'ok:null';
      case 5:
        if (root.leaseMs === 0) return 'LOCKD_INVALID';
        root.leaseMs = command[6];
        root.generation++;
        return `ok:${JSON.stringify({ leaseMs: command[6] })}`;
      case 6:
        if (root.mode === PERMIT) return 'LOCKD_INVALID';
        if (this.level >= 2 && this.sharers(root).length + (root.isOrphan ? 0 : 1) > 1) return 'LOCKD_CONFLICT';
        this.setMode(root, SHARED);
        return `ok:${JSON.stringify({ token: root.token })}`;
      case 7: {
        if (root.mode === PERMIT) return 'LOCKD_INVALID';
        if (root.mode === SHARED) {
          const others = root.names.some(
            (name) =>
              this.holdersOf(name).some((other) => other !== root) ||
              this.reservations.some((r) => r.name === name && r.isAlone),
          );
          if (others) return 'LOCKD_CONFLICT';
          this.setMode(root, EXCLUSIVE);
          root.token = this.index;
        }
        if (this.level >= 3) request.mode = EXCLUSIVE;
        return `ok:${JSON.stringify({ token: root.token })}`;
      }
      case 9:
        if (request.names.length > 1) return 'LOCKD_INVALID';
        this.complete(request.names[0]!, command[6]);
        if (command[8] !== 1) return 'ok:null';
        this.release(request);
        return 'ok:"released"';
      default:
        throw new Error('no such operation');
    }
  }

  private acquire(
    session: ModelSession,
    seq: number,
    names: readonly string[],
    waitMs: number,
    leaseMs: number,
    options: Options | undefined,
  ): string | undefined {
    const [
      mode,
      permits,
      maxHoldMs,
      minHoldMs,
      lockDelayMs,
      ,
      reenter,
      holding,
      steal,
      onceKey,
      confirms,
      count = 1,
      stealAfterMs = 0,
      skipIfRunning = 0,
    ] = options ?? [EXCLUSIVE, 0, 0, 0, 0, [], [], [], 0, ''];
    const request: ModelRequest = {
      session: session.id,
      handle: seq,
      names,
      limit: permits,
      mode,
      state: 'waiting',
      place: steal === 1 ? -this.index : this.index,
      token: 0,
      slot: 0,
      slots: [],
      count,
      leaseMs,
      generation: 0,
      maxHoldMs,
      minHoldMs,
      lockDelayMs,
      inner: { ms: 0, step: 0 },
      onceKey,
      steal: steal === 1 && stealAfterMs === 0,
      asks: stealAfterMs > 0,
      takesUpTo: stealAfterMs > 0 ? this.grants : Number.POSITIVE_INFINITY,
      grantNumber: 0,
      holding: holding.flatMap((handle) => {
        const held = this.request(session.id, handle);
        return held?.state === 'held' && !held.isOrphan ? [held] : [];
      }),
      root: undefined,
      isUnconfirmed: confirms === 1,
      isOrphan: false,
      bypasses: false,
    };
    if (mode === LATCH) {
      if (this.isOpen(request)) return 'ok:{"done":true}';
      if (waitMs === 0) return 'LOCKD_BUSY';
      // A wait for a latch blocks no other request.
      this.requests.push({ ...request, names: [] });
      this.latchNames.set(this.requests.at(-1)!, names[0]!);
      return undefined;
    }
    if (onceKey !== '' && this.isCompleted(names[0]!, onceKey)) return 'ok:{"done":true}';
    const isOtherJob = (r: ModelRequest): boolean =>
      r.onceKey !== '' && r.onceKey !== onceKey && !this.isCompleted(names[0]!, r.onceKey);
    if (skipIfRunning === 1 && this.holdersOf(names[0]!).slice(0, 1).some(isOtherJob))
      return 'ok:{"done":true,"skipped":true}';
    const holds = (handle: number, name: string): ModelRequest | undefined => {
      const held = this.request(session.id, handle);
      if (held?.state !== 'held' || held.isOrphan) return undefined;
      // A re-entry shares the entire outer lock, including all names of an acquire-all.
      const root = held.root ?? held;
      return root.names.includes(name) ? root : undefined;
    };
    if (names.length === 1) {
      for (const handle of reenter) {
        const root = holds(handle, names[0]!);
        if (root === undefined) continue;
        if (mode === EXCLUSIVE && root.mode === SHARED) return 'LOCKD_CONFLICT';
        if ((mode === PERMIT) !== (root.mode === PERMIT)) return 'LOCKD_KIND_MISMATCH';
        root.isUnconfirmed = false;
        if (this.level >= 2) {
          root.lockDelayMs = Math.max(root.lockDelayMs, lockDelayMs);
          if (minHoldMs > this.left(root.inner)) root.inner = { ms: minHoldMs, step: this.steps };
        }
        this.requests.push({
          ...request,
          isUnconfirmed: false,
          state: 'held',
          grantNumber: ++this.grants,
          mode: this.level < 2 ? root.mode : mode,
          token: root.token,
          root,
          leaseMs: 0,
          maxHoldMs: 0,
          minHoldMs: 0,
        });
        return undefined;
      }
    }
    if (this.level >= 3 && mode === SHARED && this.firstOf(names[0]!) !== undefined) {
      const shared = holding.map((handle) => holds(handle, names[0]!));
      request.bypasses = shared.some((hold) => hold?.mode === SHARED && !hold.bypasses);
    }
    const kindProblem = (name: string): string | undefined => {
      if (this.level >= 2) return undefined;
      const limit = this.limits.get(name) ?? 0;
      if (limit === permits || !this.stands(name)) return undefined;
      return limit > 0 && permits > 0 ? 'LOCKD_CONFLICT' : 'LOCKD_KIND_MISMATCH';
    };
    const isDeadlock = (name: string): boolean =>
      waitMs > 0 &&
      steal === 0 &&
      holding.some((handle) => {
        const held = holds(handle, name);
        return held !== undefined && !(mode === PERMIT && held.mode === PERMIT);
      });
    for (const name of names) {
      const problem = kindProblem(name);
      if (problem !== undefined) return problem;
      const isBlocked = !this.hasRoom(name, request) || !this.hasTurn(name, request);
      if (isBlocked && isDeadlock(name)) return 'LOCKD_SELF_DEADLOCK';
      if (isBlocked && waitMs === 0 && steal === 0) return 'LOCKD_BUSY';
    }
    if (permits > 0 && this.level < 2) this.limits.set(names[0]!, permits);
    this.requests.push(request);
    if (waitMs === 0 && steal === 0 && !this.canHave(request)) {
      this.requests.pop();
      return 'LOCKD_BUSY';
    }
    return undefined;
  }

  private readonly latchNames = new Map<ModelRequest, string>();

  private isOpen(request: ModelRequest): boolean {
    const name = this.latchNames.get(request) ?? request.names[0]!;
    return (this.latches.get(name)?.size ?? 0) >= request.limit;
  }

  private stands(name: string): boolean {
    return (
      this.requests.some((r) => r.state !== 'over' && r.names.includes(name)) ||
      this.reservations.some((r) => r.name === name && r.isAlone)
    );
  }

  private listens(request: ModelRequest): boolean {
    const session = this.session(request.session);
    return session !== undefined && !session.detached;
  }

  holdersOf(name: string): ModelRequest[] {
    return this.requests.filter((r) => r.state === 'held' && r.root === undefined && r.names.includes(name));
  }

  waitersOf(name: string): ModelRequest[] {
    return this.requests
      .filter((r) => r.state === 'waiting' && r.names.includes(name))
      .sort((a, b) => a.place - b.place);
  }

  private hasRoom(name: string, request: ModelRequest): boolean {
    const holders = this.holdersOf(name);
    const alone = this.reservations.filter((r) => r.name === name && r.isAlone);
    if (request.mode === PERMIT && this.level < 2)
      return this.slotsInUse(name).size < (this.limits.get(name) ?? request.limit);
    if (request.mode === PERMIT) {
      // The smallest limit among the holders and the requester applies, and a lock allows no other holder.
      if ([...holders, ...alone].some((holder) => holder.mode !== PERMIT)) return false;
      return this.slotsInUse(name).size + request.count <= Math.min(request.limit, ...this.limitsInUse(name));
    }
    if (holders.length + alone.length === 0) return true;
    return request.mode === SHARED && [...holders, ...alone].every((holder) => holder.mode === SHARED);
  }

  private limitsInUse(name: string): number[] {
    const alone = this.reservations.filter((r) => r.name === name && r.isAlone).map((r) => r.of);
    return [...this.holdersOf(name), ...alone].filter((r) => r.mode === PERMIT).map((r) => r.limit);
  }

  /** The reported limit: the smallest among the permit holders or, if the name is free, that of the first waiter. */
  limitOf(name: string): number | undefined {
    if (this.level < 2) return this.limits.get(name);
    const limits = this.limitsInUse(name);
    if (limits.length > 0) return Math.min(...limits);
    const isFree = this.holdersOf(name).length === 0 && !this.reservations.some((r) => r.name === name && r.isAlone);
    const first = isFree ? this.waitersOf(name)[0] : undefined;
    return first?.mode === PERMIT ? first.limit : undefined;
  }

  private slotsInUse(name: string): Set<number> {
    const alone = this.reservations.filter((r) => r.name === name && r.isAlone).map((r) => r.of);
    return new Set([...this.holdersOf(name), ...alone].flatMap((holder) => holder.slots));
  }

  /**
   * From cluster level 2 on, a request overtakes an acquire-all that is waiting for a lock which the request's caller
   * holds.
   */
  private waitsForCaller(waiting: ModelRequest, request: ModelRequest): boolean {
    if (this.level < 2 || waiting.names.length < 2) return false;
    const held = request.holding.filter((hold) => hold.state === 'held' && !hold.isOrphan);
    return held.some((hold) => (hold.root ?? hold).names.some((name) => waiting.names.includes(name)));
  }

  private hasTurn(name: string, request: ModelRequest): boolean {
    const first = this.firstOf(name);
    return first === undefined || first === request || request.bypasses || this.waitsForCaller(first, request);
  }

  /**
   * The first waiter whose session is attached. From cluster level 3 on, a steal whose notice period has ended goes
   * first.
   */
  private firstOf(name: string): ModelRequest | undefined {
    const waiters = this.waitersOf(name).filter((waiter) => this.listens(waiter));
    const stealers = this.level < 3 ? [] : waiters.filter((waiter) => waiter.steal);
    const takes = (stealer: ModelRequest): boolean =>
      [...this.holdersOf(name), ...this.reservations.filter((r) => r.name === name && r.isAlone).map((r) => r.of)].some(
        (holder) => holder.grantNumber <= stealer.takesUpTo,
      );
    return stealers.find(takes) ?? stealers[0] ?? waiters[0];
  }

  /**
   * Evicts the lock's holders for a steal. With a notice period, only holders that got the notice are evicted. Returns
   * whether there were any.
   */
  private takesAway(stealer: ModelRequest): boolean {
    const name = stealer.names[0]!;
    if (!stealer.steal || !this.isFirst(stealer)) return false;
    const isTaken = (holder: ModelRequest): boolean => holder.grantNumber <= stealer.takesUpTo;
    const alone = this.reservations.filter((r) => r.name === name && r.isAlone && isTaken(r.of));
    const holders = this.holdersOf(name).filter((holder) => isTaken(holder) || holder.bypasses);
    this.reservations = this.reservations.filter((r) => !alone.includes(r));
    for (const holder of holders) this.endHold(holder, 'stolen', true, name);
    return alone.length + holders.length > 0;
  }

  /** Whether the request is the first attached waiter for its name. */
  private isFirst(request: ModelRequest): boolean {
    return this.firstOf(request.names[0]!) === request;
  }

  private canHave(request: ModelRequest): boolean {
    if (request.mode === LATCH) return this.listens(request) && this.isOpen(request);
    return (
      this.listens(request) && request.names.every((name) => this.hasRoom(name, request) && this.hasTurn(name, request))
    );
  }

  /** Repeatedly grants the first grantable request, until none is left. */
  private grantAll(): void {
    for (;;) {
      const waiting = this.requests.filter((r) => r.state === 'waiting').sort((a, b) => a.place - b.place);
      const isAnswered = (r: ModelRequest): boolean => this.listens(r) && this.isCompleted(r.names[0] ?? '', r.onceKey);
      const duplicate = this.level < 3 ? undefined : waiting.find(isAnswered);
      if (duplicate !== undefined) {
        this.over(duplicate, 'ok:{"done":true}');
        continue;
      }
      const hopeless = waiting.find((r) => r.mode === PERMIT && r.count > r.limit && this.isFirst(r));
      if (hopeless !== undefined) {
        this.over(hopeless, 'LOCKD_LIMIT');
        continue;
      }
      if (waiting.some((request) => request.state === 'waiting' && this.takesAway(request))) continue;
      const next = waiting.find((request) => request.state === 'waiting' && this.canHave(request));
      if (next === undefined) return;
      const isDone = next.onceKey !== '' && this.isCompleted(next.names[0]!, next.onceKey);
      if (isDone || next.mode === LATCH) this.over(next, 'ok:{"done":true}');
      else this.grant(next);
    }
  }

  private grant(request: ModelRequest): void {
    request.token = this.index;
    for (const name of request.names) {
      if (request.mode === SHARED) {
        const sharers = this.holdersOf(name);
        if (sharers.length > 0) request.token = Math.max(...sharers.map((sharer) => sharer.token));
      }
      if (request.mode === PERMIT) {
        const used = this.slotsInUse(name);
        for (let slot = 1; request.slots.length < request.count; slot++) if (!used.has(slot)) request.slots.push(slot);
        request.slot = request.slots[0]!;
      }
      if (request.minHoldMs > 0) {
        const { mode, slot } = request;
        this.reservations.push({ name, mode, slot, why: 'minHold', of: request, isAlone: false });
      }
    }
    request.state = 'held';
    request.grantNumber = ++this.grants;
  }

  private setMode(root: ModelRequest, mode: number): void {
    root.mode = mode;
    for (const other of this.requests) if (other.root === root) other.mode = mode;
  }

  private release(request: ModelRequest): void {
    const root = request.root ?? request;
    if (request.root === undefined && this.sharers(root).length > 0) {
      request.isOrphan = true;
      request.isUnconfirmed = false;
      this.session(request.session)?.answers.set(request.handle, 'ended:cancelled');
      this.shareIfEnough(request);
      return;
    }
    if (request.root !== undefined) {
      this.over(request, 'ended:cancelled');
      if (!root.isOrphan || this.sharers(root).length > 0) {
        this.shareIfEnough(root);
        return;
      }
    }
    this.endHold(root, undefined, false);
  }

  /**
   * Returns the remaining time of a `minHold`. The first two time steps in the log do not count, because their time may
   * not have fully passed.
   */
  private left({ ms, step }: ModelRequest['inner']): number {
    return Math.max(0, ms - 2000 * Math.max(0, this.steps - step - 2));
  }

  /** Downgrades an exclusive hold if all its remaining re-entries are shared. */
  private shareIfEnough(root: ModelRequest): void {
    if (this.level < 2 || !root.isOrphan || root.mode !== EXCLUSIVE) return;
    if (this.sharers(root).every((sharer) => sharer.mode === SHARED)) this.setMode(root, SHARED);
  }

  private sharers(root: ModelRequest): ModelRequest[] {
    return this.requests.filter((other) => other.state === 'held' && other.root === root);
  }

  private endHold(root: ModelRequest, reason: string | undefined, isUnclean: boolean, stolen?: string): void {
    const answer = `ended:${reason ?? 'cancelled'}`;
    const sharers = this.sharers(root);
    for (const sharer of sharers) this.over(sharer, answer);
    this.reservations = this.reservations.filter((r) => r.of !== root || (r.name !== stolen && !root.isUnconfirmed));
    for (const reservation of this.reservations) {
      if (reservation.of !== root) continue;
      reservation.isAlone = true;
      // The lock may have been upgraded or downgraded while held. The name stays reserved in its final mode.
      (reservation as { mode: number }).mode = root.mode;
    }
    // From cluster level 2 on, after a steal of one name of an acquire-all, the other names stay reserved until the
    // holder has been notified.
    for (const name of root.names) {
      // From cluster level 3 on, every acquire that holds the name, including re-entries, must be notified.
      const holders = [root, ...sharers].filter((r) => !r.isOrphan && r.names.includes(name));
      const handles = (this.level < 3 ? [root] : holders).map((r) => r.handle);
      const isTold = this.level < 2 || stolen === undefined || handles.length === 0;
      const isDelayed = !isTold || (isUnclean && root.lockDelayMs > 0) || this.left(root.inner) > 0;
      if (!isDelayed || root.isUnconfirmed || name === stolen) continue;
      const revoked = !isTold && root.lockDelayMs + root.inner.ms === 0 ? { revoked: new Set(handles) } : {};
      const { mode, slot } = root;
      this.reservations.push({ name, mode, slot, why: 'delay', of: root, isAlone: true, ...revoked });
    }
    if (root.isOrphan) root.state = 'over';
    else this.over(root, answer);
  }

  private over(request: ModelRequest, answer: string): void {
    request.state = 'over';
    this.session(request.session)?.answers.set(request.handle, answer);
  }

  private end(session: ModelSession, isClean: boolean): void {
    this.sessions.splice(this.sessions.indexOf(session), 1);
    this.endedNonces.add(session.nonce);
    for (const request of this.requests) {
      if (request.session !== session.id) continue;
      if (request.state === 'waiting') request.state = 'over';
      else if (request.state === 'held' && request.root === undefined) this.endHold(request, 'session-ended', !isClean);
    }
  }

  private isCompleted(name: string, onceKey: string): boolean {
    return this.completions.some((completion) => completion.key === `${name.length}:${name}${onceKey}`);
  }

  private complete(name: string, onceKey: string): void {
    const key = `${name.length}:${name}${onceKey}`;
    this.completions = this.completions.filter((completion) => completion.key !== key);
    this.completions.push({ key, generation: this.index });
  }

  private forgetEmptyNames(): void {
    for (const name of this.limits.keys()) if (!this.stands(name)) this.limits.delete(name);
  }

  private stateOf(request: ModelRequest): string {
    if (request.state === 'held') return `granted:${(request.root ?? request).token}:${(request.root ?? request).slot}`;
    if (request.state === 'waiting') return 'waiting';
    return this.session(request.session)?.answers.get(request.handle) ?? 'over';
  }
}
