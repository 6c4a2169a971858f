/**
 * Implements `keyed.withLock`. The users of a keyed lock exclude each other through an ordinary lock,
 * `NAME/use/IDEMPOTENCY_KEY`, which the function gets under the keyed lock's names. Its fencing token lies between that
 * of the keyed lock and that of any later holder, so a fence also separates two users of one keyed lock.
 */

import type { ClientParts } from '../api/acquiring.ts';
import { type EachLock, HeldLock } from '../api/held-lock.ts';
import { checkName } from '../api/options/checks.ts';
import type { AcquireLockOptions } from '../api/options/lock-options.ts';
import { LOCK } from '../api/results.ts';
import { checkResult, startWork } from '../api/sections/unawaited-work.ts';
import { countAsHandled } from '../errors/deferred.ts';
import { LockdError } from '../errors/errors.ts';
import { idempotencyKeyOf } from '../jobs/idempotency-key.ts';
import type { Hold } from '../locks/hold.ts';
import { type KeyedGrant, useNameOf } from '../protocol/index.ts';

/** After an outage, this lets the release by a user that has finished arrive before the next user starts. */
const USE_DELAY_MS = 5000;

export interface KeyedUse {
  /** Sorted, so that each order of the names leads to the same lock and `idempotencyKey`. */
  readonly wireNames: readonly string[];
  readonly key: string;
  extend(leaseMs: number): Promise<KeyedGrant>;
}

export async function useKeyed<Value>(
  { core, names, acquiring, sections }: ClientParts,
  use: KeyedUse,
  options: Pick<AcquireLockOptions, 'wait' | 'signal'> | undefined,
  body: (lock: EachLock) => Value | PromiseLike<Value>,
): Promise<Value> {
  const { wireNames, key } = use;
  const ownNames = wireNames.map((each) => names.own(each));
  const shownName = ownNames[0] as string;
  const idempotencyKey = idempotencyKeyOf(JSON.stringify(wireNames), key);
  const name = useNameOf(shownName, idempotencyKey);
  checkName(`${core.prefix}${name}`, 'the name of a keyed lock, with 41 bytes that `keyed.withLock` adds,');
  const request = { wait: options?.wait, signal: options?.signal, lockDelay: `${USE_DELAY_MS}ms` } as const;
  // A confirmation would take a commit, only to spare the delay after a grant that never arrived.
  const acquired = acquiring.acquire('keyed.withLock', LOCK, name, request, { confirms: false }, { shownName });
  const run = async (lock: HeldLock): Promise<Value> => {
    const hold = HeldLock.holdOf(lock);
    const section = HeldLock.sectionOf(lock);
    const renewal = new Renewal(lock, use, ownNames);
    let value: Value;
    try {
      // A refusal of the key is no error of the application's function, so it gets the caller's stack.
      section.work = 'none';
      await renewal.begin();
      section.work = 'running';
      lock.assertHeld();
      value = await startWork('keyed.withLock', body, Object.assign(lock, { idempotencyKey }));
      checkResult('keyed.withLock', shownName, value);
    } finally {
      renewal.end();
    }
    // No other user may start before this release, so it has no timeout.
    const released = core.calls.call('keyed-release', [wireNames, key], { isCleanup: true });
    countAsHandled(released);
    if (lock.held) await Promise.race([released, new Promise<void>((resolve) => hold.whenLost(resolve))]);
    return value;
  };
  // After a success, the keyed lock has ended, so nobody needs this one again.
  return await sections.run('keyed.withLock', acquired as Promise<HeldLock>, run, 'sent');
}

/** Extends the keyed lock while its user runs, and ends the user's lock when the keyed one may have ended. */
class Renewal {
  readonly #lock: HeldLock;
  readonly #hold: Hold;
  readonly #use: KeyedUse;
  readonly #names: readonly string[];
  #hasEnded = false;
  #cancelExpiry: (() => void) | undefined;
  #cancelRepeats: (() => void) | undefined;

  constructor(lock: HeldLock, use: KeyedUse, names: readonly string[]) {
    this.#lock = lock;
    this.#hold = HeldLock.holdOf(lock);
    this.#use = use;
    this.#names = names;
  }

  /** Rejects with LOCKD_NOT_HELD if the key does not hold the lock. */
  async begin(): Promise<void> {
    await this.#extend();
    const { host, session } = this.#hold;
    this.#cancelRepeats = host.timers.every(session.ttlMs / 3, () => {
      this.#extend().catch((error: unknown) => {
        if (error instanceof LockdError && error.code === 'LOCKD_NOT_HELD') this.#lose();
      });
    });
  }

  end(): void {
    this.#hasEnded = true;
    this.#cancelRepeats?.();
    this.#cancelExpiry?.();
  }

  async #extend(): Promise<void> {
    const hold = this.#hold;
    const { timers } = hold.host;
    const askedMs = timers.now().monotonicMs;
    // The keyed lock outlasts the session and the delay, so that another instance can still use it after a crash.
    const { token, slot, validMs } = await this.#use.extend(2 * hold.session.ttlMs + USE_DELAY_MS);
    if (this.#hasEnded) return;
    // If the keyed lock was still waiting when this lock was granted, it has the larger token.
    hold.token = Math.max(hold.token, token);
    HeldLock.showKeyed(this.#lock, { names: this.#names, slot });
    this.#cancelExpiry?.();
    const restMs = Math.max(0, askedMs + validMs - timers.now().monotonicMs);
    this.#cancelExpiry = timers.lastingAlarmIn(restMs, () => this.#lose(), false);
  }

  #lose(): void {
    if (this.#hasEnded) return;
    this.#hold.lose('unknown');
    this.#hold.discard();
  }
}
