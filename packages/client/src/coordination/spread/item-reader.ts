import { invalid } from '../../errors/errors.ts';
import { pause, type SpreadContext } from './context.ts';
import { type Items, itemsOf } from './items.ts';
import type { SpreadId } from './spread-options.ts';

/** `items` counts as failed if no call has settled for this long. */
const SILENCE_MS = 30_000;

/** `isPrompted` is true if `doubt()` has caused the call. */
type Listener<Id> = (items: Items<Id>, isPrompted: boolean) => void;

/** Calls the function `items` at each interval, whether or not earlier calls have settled. */
export class ItemReader<Id extends SpreadId> {
  readonly #context: SpreadContext;
  readonly #read: () => unknown;
  readonly #onItems: Listener<Id>;
  /** Calls are numbered from 1. */
  #started = 0;
  #latestSuccess = 0;
  /** The first call after the latest `doubt()`. */
  #firstTrusted = 0;
  /** Since when calls are pending, and none has settled. Infinite once that is reported. */
  #silentSinceMs: number | undefined;

  constructor(context: SpreadContext, read: () => unknown, everyMs: number, onItems: Listener<Id>) {
    this.#context = context;
    this.#read = read;
    this.#onItems = onItems;
    void this.#readRegularly(everyMs);
  }

  /** Whether the latest list is older than the latest `doubt()`. */
  get isDoubted(): boolean {
    return this.#latestSuccess < this.#firstTrusted;
  }

  /** Asks for a new list, because another member has read a different one. */
  doubt(): void {
    this.#firstTrusted = this.#started + 1;
    this.#dispelDoubt();
  }

  /** A database that fails or hangs gets only the regular calls. */
  #dispelDoubt(): void {
    if (this.isDoubted && this.#latestSuccess === this.#started) void this.#call(true);
  }

  async #readRegularly(everyMs: number): Promise<void> {
    const { stopped } = this.#context;
    // The function may refer to the result of `spread()`.
    for (await Promise.resolve(); !stopped.aborted; await pause(this.#context, everyMs)) void this.#call(false);
  }

  async #call(isPrompted: boolean): Promise<void> {
    const context = this.#context;
    const number = ++this.#started;
    this.#noteSilence();
    let items: Items<Id>;
    try {
      items = itemsOf<Id>(context.name, await this.#read(), context.names);
    } catch (error) {
      if (!context.stopped.aborted) context.report(error);
      return;
    } finally {
      this.#silentSinceMs = undefined;
    }
    if (number < this.#latestSuccess || context.stopped.aborted) return;
    this.#latestSuccess = number;
    if (items.problem !== undefined) context.report(items.problem);
    this.#onItems(items, isPrompted);
    this.#dispelDoubt();
  }

  #noteSilence(): void {
    const nowMs = this.#context.core.timers.now().monotonicMs;
    const silentMs = nowMs - (this.#silentSinceMs ??= nowMs);
    if (silentMs < SILENCE_MS) return;
    this.#silentSinceMs = Number.POSITIVE_INFINITY;
    const what = `\`items\` of ${JSON.stringify(this.#context.name)} has not returned for ${Math.round(silentMs / 1000)} s`;
    this.#context.report(invalid(`${what}, so this instance misses changes of the list: give its query a timeout`));
  }
}
