import { type HeldLock, type LockClient, LockdError } from '@lockd/client';
import type { Time } from '../clock.ts';
import type { HistoryLine } from '../history/history-line.ts';
import { period } from '../periods.ts';
import type { WorkerReport } from './messages.ts';
import type { TransportTap } from './transport-tap.ts';

const POLL_INTERVAL_MS = 10;
/**
 * An event loop delay longer than this counts as a stall, which excuses a late notification of a lost lock. The SDK
 * notifies only 2 % of the TTL plus 100 ms before the expiry, and a stall may use up that margin.
 */
const STALL_MS = 60;

export interface RequestOptions {
  readonly mode?: 'exclusive' | 'shared' | 'permit';
  readonly limit?: number;
  readonly waitMs: number;
  readonly leaseMs?: number;
  readonly cancelAfterMs?: number;
  readonly steal?: boolean;
  readonly maxHoldMs?: number;
  readonly minHoldMs?: number;
  readonly lockDelayMs?: number;
  /** The names of the locks to acquire. Several names are acquired together with `acquireAll()`. */
  readonly keys: readonly string[];
}

/** A grant, as its holder sees it. */
export interface Hold {
  readonly owner: string;
  readonly lock: HeldLock;
  /** The lock names as they appear in the history. A semaphore permit's name includes its slot. */
  readonly keys: readonly string[];
  readonly mode: 'exclusive' | 'shared' | 'permit';
  readonly limit: number | undefined;
  ownLeaseEndsNs: number;
  readonly maxHoldEndsNs: number;
  /** The latest instant until which the lock may stay held because of a lease extension. */
  latestNs: number | undefined;
  lastHeldNs: number | undefined;
  notifiedNs: number | undefined;
  /** When the holder released the grant or tried to. */
  releasedNs: number | undefined;
  mayEndNs: number;
}

/** Uses the SDK to ask for locks, and records what happens as a history. */
export class Recorder {
  readonly client: LockClient;
  readonly #name: string;
  readonly #tap: TransportTap;
  readonly #report: (report: WorkerReport) => void;
  readonly #time: Time;
  readonly #holds = new Set<Hold>();
  readonly #stalls: { readonly fromNs: number; readonly toNs: number }[] = [];
  readonly #stopLooking: () => void;
  #handles = 0;
  #lastTickNs: number;

  constructor(name: string, client: LockClient, tap: TransportTap, report: (report: WorkerReport) => void, time: Time) {
    this.#name = name;
    this.client = client;
    this.#tap = tap;
    this.#report = report;
    this.#time = time;
    this.#lastTickNs = time.nowNs();
    this.#stopLooking = time.every(POLL_INTERVAL_MS, () => this.#tick());
  }

  close(): void {
    this.#stopLooking();
  }

  /** Acquires a lock and records the outcome in the history. Resolves to `undefined` if the lock was not granted. */
  async acquire(options: RequestOptions): Promise<Hold | undefined> {
    const { keys, waitMs, leaseMs, limit, maxHoldMs, minHoldMs, lockDelayMs } = options;
    const mode = options.mode ?? 'exclusive';
    const owner = `${this.#name}/${++this.#handles}`;
    const lines = keys.map((key) => ({
      client: this.#name,
      op: 'acquire' as const,
      key,
      owner,
      token: null,
      holder: null,
      ...(mode === 'exclusive' ? {} : { mode }),
      ...(limit === undefined ? {} : { limit }),
      ...(leaseMs === undefined ? {} : { lease: leaseMs * 1e6 }),
      ...(options.steal === true ? { steal: true } : {}),
      ...(maxHoldMs === undefined ? {} : { maxHold: maxHoldMs * 1e6 }),
      ...(minHoldMs === undefined ? {} : { minHold: minHoldMs * 1e6 }),
      ...(lockDelayMs === undefined ? {} : { lockDelay: lockDelayMs * 1e6 }),
      ...(keys.length > 1 ? { group: owner } : {}),
    }));
    const disconnectsBefore = this.#tap.disconnects;
    const controller = options.cancelAfterMs === undefined ? undefined : new AbortController();
    let cancelledNs: number | undefined;
    const forgetCancel = this.#time.after(options.cancelAfterMs ?? 0, () => {
      if (controller === undefined) return;
      cancelledNs = this.#time.nowNs();
      controller.abort(new Error('cancelled by the workload'));
    });
    const sdkOptions = {
      wait: waitMs,
      metadata: { owner },
      ...(leaseMs === undefined ? {} : { lease: leaseMs }),
      ...(options.steal === true ? { steal: true } : {}),
      ...(maxHoldMs === undefined ? {} : { maxHold: maxHoldMs }),
      ...(minHoldMs === undefined ? {} : { minHold: period(minHoldMs) }),
      ...(lockDelayMs === undefined ? {} : { lockDelay: period(lockDelayMs) }),
      ...(mode === 'shared' ? { mode: 'shared' as const } : {}),
      ...(controller === undefined ? {} : { signal: controller.signal }),
    };
    const call = this.#time.nowNs();
    const waitNote = (endedNs?: number): Partial<HistoryLine> => {
      const queued = this.#tap.queuedNs(owner);
      return {
        ...(queued === undefined ? {} : { queued }),
        // The earliest possible end of the wait: its timeout, its cancellation, the session's expiry, or the SDK giving
        // up.
        until: Math.min(
          call + waitMs * 1e6,
          cancelledNs ?? Infinity,
          this.#tap.ownerMayEndNs(owner) ?? Infinity,
          ...(endedNs === undefined
            ? []
            : [
                endedNs,
                // The request may have been granted without an answer, and the grant's own lease may have run out.
                call + Math.min(leaseMs ?? Infinity, maxHoldMs ?? Infinity) * 1e6,
              ]),
        ),
        ...(this.#tap.disconnects > disconnectsBefore ? { disconnected: true } : {}),
        ...(endedNs === undefined ? {} : { heard: Math.max(call, this.#tap.connectedUntilNs) }),
      };
    };
    for (const line of lines) this.#report({ type: 'begin', line: { ...line, call, return: null, result: 'unknown' } });
    let lock: HeldLock;
    try {
      if (mode === 'permit')
        lock = await this.client.semaphore(keys[0] as string, { limit: limit as number }).acquire(sdkOptions);
      else if (keys.length > 1) lock = await this.client.acquireAll(keys, sdkOptions);
      else lock = await this.client.acquire(keys[0] as string, sdkOptions);
    } catch (error) {
      this.#refused(error, owner, lines, call, waitNote(this.#time.nowNs()));
      return undefined;
    } finally {
      forgetCancel();
    }
    const returned = this.#time.nowNs();
    const { slot } = lock;
    if (mode === 'permit' && (slot === undefined || slot < 1 || slot > (limit as number))) {
      this.#report({
        type: 'violation',
        check: 'slots',
        what: `${owner} was given slot ${slot} of a semaphore with limit ${limit}`,
      });
    }
    const hold: Hold = {
      owner,
      lock,
      mode,
      limit,
      keys: mode === 'permit' ? keys.map((key) => `${key}#${slot}`) : keys,
      // The lease cannot have begun before the request was sent.
      ownLeaseEndsNs: leaseMs === undefined ? Infinity : (this.#tap.sentNs(owner) ?? call) + leaseMs * 1e6,
      maxHoldEndsNs: maxHoldMs === undefined ? Infinity : (this.#tap.sentNs(owner) ?? call) + maxHoldMs * 1e6,
      latestNs: undefined,
      lastHeldNs: undefined,
      notifiedNs: undefined,
      releasedNs: undefined,
      mayEndNs: 0,
    };
    this.#updateMayEnd(hold);
    const told = (): void => {
      // If the lock was released before it was lost, record the loss at least 1 ns after the release. In simulated time
      // both may have the same timestamp, but their order decides whether `lockDelay` applies.
      hold.notifiedNs ??= Math.max(this.#time.nowNs(), (hold.releasedNs ?? -Infinity) + 1);
    };
    if (lock.signal.aborted) told();
    else lock.signal.addEventListener('abort', told, { once: true });
    for (const [index, line] of lines.entries()) {
      // Record a semaphore permit as an exclusive lock on its slot. Omit the times at which the request was queued,
      // because it waited for the whole semaphore and not for that slot.
      const { limit: _, mode: __, ...slotLine } = line;
      const granted = mode === 'permit' ? slotLine : { ...line, ...waitNote() };
      this.#line({
        ...granted,
        key: hold.keys[index] as string,
        token: lock.token,
        call,
        return: returned,
        result: 'ok',
      });
      this.#report({ type: 'hold', owner, key: hold.keys[index] as string, token: lock.token, mayEnd: hold.mayEndNs });
    }
    this.#holds.add(hold);
    return hold;
  }

  /** Extends the lock's own lease, and updates the bounds on when the grant can end. */
  async extend(hold: Hold, leaseMs: number): Promise<void> {
    const sentNs = this.#time.nowNs();
    try {
      await hold.lock.extend(leaseMs);
      hold.ownLeaseEndsNs = Math.max(hold.ownLeaseEndsNs, sentNs + leaseMs * 1e6);
    } catch (error) {
      this.#error(error);
    }
    // Even a failed extension may have taken effect at any time up to now.
    hold.latestNs = this.#time.nowNs() + leaseMs * 1e6;
  }

  /** Upgrades or downgrades a lock. Resolves to whether that worked. A refusal is also in the history. */
  async convert(hold: Hold, to: 'upgrade' | 'downgrade'): Promise<boolean> {
    const call = this.#time.nowNs();
    const base = {
      client: this.#name,
      op: to,
      key: hold.keys[0] as string,
      owner: hold.owner,
      token: null,
      call,
      holder: null,
    };
    const unknown = { ...base, return: null, result: 'unknown' as const };
    this.#report({ type: 'begin', line: unknown });
    try {
      await (to === 'upgrade' ? hold.lock.upgrade() : hold.lock.downgrade());
      this.#line({ ...base, token: hold.lock.token, return: this.#time.nowNs(), result: 'ok' });
      return true;
    } catch (error) {
      const code = error instanceof LockdError ? error.code : undefined;
      if (code === 'LOCKD_CONFLICT') this.#line({ ...base, return: this.#time.nowNs(), result: 'fail' });
      else this.#line(unknown);
      if (code !== 'LOCKD_CONFLICT' && code !== 'LOCKD_LOST') this.#error(error);
      return false;
    }
  }

  async release(hold: Hold): Promise<void> {
    this.#check(hold);
    const call = this.#time.nowNs();
    hold.releasedNs = call;
    const base = { client: this.#name, op: 'release' as const, owner: hold.owner, token: null, holder: null };
    let line: Omit<HistoryLine, 'key'>;
    this.#report({ type: 'releasing', owner: hold.owner, at: call });
    try {
      await hold.lock.release();
      line = { ...base, call, return: this.#time.nowNs(), result: 'ok' };
    } catch (error) {
      const code = error instanceof LockdError ? error.code : 'not a LockdError';
      if (code === 'LOCKD_NOT_HELD') {
        // The SDK considered the lock held, but the service no longer had it. Record both the loss and the refused
        // release.
        line = { ...base, call, return: this.#time.nowNs(), result: 'fail' };
        hold.notifiedNs ??= this.#time.nowNs();
        this.#report({
          type: 'trace',
          owner: hold.owner,
          why: 'got LOCKD_NOT_HELD for a lock that it had not lost',
          messages: this.#tap.trace(hold.owner),
        });
      } else {
        // The lock was already lost, or the release got no response. Either way the SDK frees the lock in the
        // background, so the result is unknown.
        line = { ...base, call: Math.min(call, hold.notifiedNs ?? call), return: null, result: 'unknown' };
        if (code !== 'LOCKD_LOST') this.#error(error);
      }
    }
    this.#finish(hold, line);
  }

  /** Records who holds the lock, using a linearizable read. With `mode` shared, all holders are recorded. */
  async read(key: string, mode: 'exclusive' | 'shared'): Promise<void> {
    const call = this.#time.nowNs();
    try {
      const info = await this.client.inspect(key);
      const returned = this.#time.nowNs();
      const holders = info.holders.map((holder) => holder.metadata?.['owner']);
      if (holders.includes(undefined)) return;
      const first = info.holders[0];
      this.#report({
        type: 'line',
        line: {
          client: this.#name,
          op: 'read',
          key,
          owner: null,
          token: first?.token ?? null,
          call,
          return: returned,
          result: 'ok',
          holder: holders[0] ?? null,
          ...(mode === 'shared' ? { mode, holders: holders as string[] } : {}),
        },
      });
    } catch (error) {
      this.#error(error);
    }
  }

  #refused(
    error: unknown,
    owner: string,
    lines: readonly Omit<HistoryLine, 'call' | 'return' | 'result'>[],
    call: number,
    note: Partial<HistoryLine>,
  ): void {
    const returned = this.#time.nowNs();
    const code = error instanceof LockdError ? error.code : 'CANCELLED';
    const hadNoEffect = error instanceof LockdError && error.outcome === 'not-applied';
    // Of several names, some may have been free.
    const busy = hadNoEffect && code === 'LOCKD_BUSY' && lines.length === 1 ? blockerOf(error) : undefined;
    if (code === 'LOCKD_WAIT_TIMEOUT' && !hadNoEffect && (returned - call) / 1e6 > 15_000) {
      this.#report({
        type: 'trace',
        owner,
        why: 'waited for a long time without a reply',
        messages: this.#tap.trace(owner),
      });
    }
    for (const line of lines) {
      if (code === 'LOCKD_WAIT_TIMEOUT' && hadNoEffect) {
        // The request stayed queued until it timed out, so it is certain that it was not granted.
        this.#line({ ...line, call, return: returned, result: 'fail', because: 'waiter', ...note });
      } else if (busy !== undefined) {
        this.#line({ ...line, call, return: returned, result: 'fail', ...busy });
      } else if (hadNoEffect) {
        this.#report({ type: 'drop', owner });
      } else {
        this.#line({ ...line, call, return: null, result: 'unknown', ...note });
        // If the request was granted after all, the SDK releases it in the background. So the grant may end at any
        // time.
        this.#line({ ...line, op: 'expire', call, return: null, result: 'unknown' });
      }
    }
    this.#tap.forget(owner);
    if (code !== 'CANCELLED' && busy === undefined) this.#error(error);
  }

  #finish(hold: Hold, release: Omit<HistoryLine, 'key'>): void {
    this.#updateMayEnd(hold);
    this.#holds.delete(hold);
    this.#tap.forget(hold.owner);
    const mode = hold.mode === 'shared' ? { mode: hold.mode } : {};
    const endNs = hold.notifiedNs ?? release.call;
    const fromNs = Math.min(hold.lastHeldNs ?? endNs, endNs) - 1e9;
    const stalled =
      // Also count a stall that has lasted until now, which `#tick()` has not recorded yet.
      this.#time.nowNs() - this.#lastTickNs > (POLL_INTERVAL_MS + STALL_MS) * 1e6 ||
      this.#stalls.some((stall) => stall.toNs > fromNs && stall.fromNs < endNs + 1e9);
    for (const key of hold.keys) {
      this.#line({ ...release, ...mode, key });
      this.#line({
        client: this.#name,
        op: 'expire',
        key,
        owner: hold.owner,
        token: null,
        call: hold.mayEndNs,
        return: null,
        result: 'unknown',
        holder: null,
        ...mode,
        ...(hold.lastHeldNs === undefined ? {} : { lastHeld: hold.lastHeldNs }),
        ...(hold.notifiedNs === undefined ? {} : { told: hold.notifiedNs }),
        listening: true,
        ...(hold.latestNs === undefined ? {} : { latest: hold.latestNs }),
        ...(stalled ? { stalled: true } : {}),
      });
    }
  }

  #check(hold: Hold): void {
    // Read the clock before `held`, so that the lock was certainly still held at the recorded time.
    const atNs = this.#time.nowNs();
    if (hold.lock.held) hold.lastHeldNs = atNs;
    this.#updateMayEnd(hold);
  }

  #updateMayEnd(hold: Hold): void {
    // Keep the earliest expiry time fixed once the lock is lost, because later session renewals do not extend it.
    if (hold.notifiedNs !== undefined && hold.mayEndNs !== 0) return;
    const sessionNs = this.#tap.sessionMayEndNs(hold.lock.session) ?? 0;
    hold.mayEndNs = Math.min(sessionNs, hold.ownLeaseEndsNs, hold.maxHoldEndsNs);
  }

  #tick(): void {
    const nowNs = this.#time.nowNs();
    const lateMs = (nowNs - this.#lastTickNs) / 1e6 - POLL_INTERVAL_MS;
    if (lateMs > STALL_MS) {
      this.#stalls.push({ fromNs: this.#lastTickNs, toNs: nowNs });
      if (this.#stalls.length > 500) this.#stalls.shift();
      this.#report({ type: 'stall', from: this.#lastTickNs, to: nowNs });
    }
    this.#lastTickNs = nowNs;
    for (const hold of this.#holds) this.#check(hold);
  }

  #line(line: HistoryLine): void {
    // Drop a permit request that was not granted: the checkers treat each slot as a lock, and this request has no known
    // slot.
    if (line.mode === 'permit' && line.result !== 'ok') this.#report({ type: 'drop', owner: line.owner as string });
    else this.#report({ type: 'line', line });
  }

  #error(error: unknown): void {
    this.#report({
      type: 'error',
      code: error instanceof LockdError ? error.code : 'UNEXPECTED',
      message: Error.isError(error) ? error.message : String(error),
    });
  }
}

function blockerOf({ because, holder }: LockdError): Pick<HistoryLine, 'holder' | 'because'> {
  const isHeld = because === undefined || because === 'holder';
  return isHeld ? { holder: holder?.metadata?.['owner'] ?? null } : { holder: null, because };
}
