import type { ClientParts } from '../api/acquiring.ts';
import { withinWait } from '../api/endless-wait.ts';
import {
  auditMetadataOf,
  boundsOf,
  type CallOptions,
  checkCallOptions,
  existed,
  type ForceOptions,
} from '../api/options/call-options.ts';
import { checkIsObject, checkName } from '../api/options/checks.ts';
import { FORCE } from '../api/options/known-options.ts';
import { checkKeep } from '../api/options/lock-options.ts';
import { checkNames } from '../api/options/option-names.ts';
import { publicCalls } from '../api/public-calls.ts';
import { LOCK } from '../api/results.ts';
import { invalid } from '../errors/errors.ts';
import { LIMITS } from '../protocol/index.ts';
import type { Duration, Period } from '../settings/durations.ts';

export interface LatchWaitOptions {
  /**
   * How long to wait for the latch to open, up to 7 days. 0 checks once, and `Infinity` waits indefinitely.
   *
   * @defaultValue `'30s'`
   */
  readonly wait?: Duration | undefined;
  /**
   * Cancels the wait. The call rejects with the signal's reason.
   *
   * @defaultValue none
   */
  readonly signal?: AbortSignal | undefined;
}

/**
 * A countdown latch. Clients call `countDown` with a key: a string that identifies a finished task. The latch opens
 * when `count` distinct keys have been counted, by any clients. It stays open until the counted keys expire, as set by
 * the `keep` option of `client.latch`.
 */
export class Latch {
  readonly name: string;
  readonly count: number;
  readonly #parts: ClientParts;
  readonly #wireName: string;
  readonly #keepMs: number;

  static {
    publicCalls(Latch, { timersOf: (latch) => latch.#parts.core.timers, nameOf: ({ name }) => name });
  }

  /** @internal */
  constructor(name: string, count: number, keep: Period | undefined, parts: ClientParts) {
    if (!Number.isSafeInteger(count) || count < 1 || count > LIMITS.maxLatchCount)
      throw invalid(`the count of a latch, such as { count: 3 }, must be an integer from 1 to ${LIMITS.maxLatchCount}`);
    this.#wireName = parts.names.wire(name);
    this.#keepMs = checkKeep(keep ?? '24h');
    this.name = name;
    this.count = count;
    this.#parts = parts;
  }

  /**
   * Counts `key`, such as a worker name or a part number, and resolves with the number of distinct keys that the latch
   * still needs to open. Counting a key twice has no effect. A key stays counted after the process that counted it has
   * exited. Rejects with LOCKD_NO_QUORUM after `timeout`; it is then safe to call it again.
   */
  countDown(key: string, options: CallOptions | undefined): Promise<number>;
  countDown(key: string): Promise<number>;
  async countDown(key: string, options?: CallOptions): Promise<number> {
    const { calls } = this.#parts.core;
    const fields = [this.#wireName, checkName(key, 'a key'), this.#keepMs] as const;
    const response = await calls.call('count-down', fields, checkCallOptions(options));
    return Math.max(0, this.count - (response as { readonly counted: number }).counted);
  }

  /**
   * Resolves when the latch is open. Rejects with LOCKD_WAIT_TIMEOUT after `wait`, or with LOCKD_BUSY if `wait` is 0.
   */
  async wait(options?: LatchWaitOptions): Promise<void> {
    checkIsObject(options, "{ wait: '1h' }");
    checkNames('latch.wait', { wait: 'any', signal: 'any' }, options);
    await withinWait(this.#parts.core.timers, options, (wait) =>
      this.#parts.acquiring.acquire(
        'latch.wait',
        LOCK,
        this.name,
        { wait, signal: options?.signal },
        { latch: this.count },
      ),
    );
  }

  /**
   * Undoes all `countDown` calls, so that the latch is closed. Current waiters keep waiting. Resolves with true if the
   * latch had counted anything.
   */
  async reset(options?: ForceOptions): Promise<boolean> {
    checkIsObject(options, "{ metadata: { reason: 'rerun' } }");
    checkNames('latch.reset', FORCE, options);
    const fields = [this.#wireName, auditMetadataOf(options)] as const;
    return existed(await this.#parts.core.calls.call('reset-latch', fields, boundsOf(options)));
  }
}
