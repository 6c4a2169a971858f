import type { Clock } from '../../../support/clock.ts';
import type { Pod, PodApi } from '../../kubernetes/pod.ts';

/** Caches the pods that match the selector, for discovery and error messages. Creating a cluster needs a fresh list. */
export class PodList {
  readonly #api: PodApi;
  readonly #selector: string;
  readonly #clock: Pick<Clock, 'nowMs'>;
  #pods: readonly Pod[] | undefined;
  #failure: Error | undefined;
  #readMs = Number.NEGATIVE_INFINITY;
  #reading: Promise<void> | undefined;

  constructor(api: PodApi, selector: string, clock: Pick<Clock, 'nowMs'>) {
    this.#api = api;
    this.#selector = selector;
    this.#clock = clock;
  }

  get pods(): readonly Pod[] | undefined {
    return this.#pods;
  }

  /** Why the last read failed. */
  get failure(): Error | undefined {
    return this.#failure;
  }

  /**
   * Minimum time between two reads of the list. All instances read it while they have no leader, and each response
   * lists all pods, so the interval grows with the square of their number: 2 s up to 20 pods, and a minute from 110.
   */
  get intervalMs(): number {
    return Math.min(60_000, Math.max(2000, 5 * (this.#pods?.length ?? 0) ** 2));
  }

  /** Reads the list again, unless the last attempt ended within `maxAgeMs`. Never rejects. */
  async refresh(maxAgeMs: number): Promise<void> {
    if (this.#clock.nowMs() - this.#readMs < maxAgeMs) return;
    this.#reading ??= this.#read();
    await this.#reading;
  }

  async #read(): Promise<void> {
    await this.#api.list({ selector: this.#selector }).then(
      (pods) => {
        this.#pods = pods;
        this.#failure = undefined;
      },
      (error: unknown) => {
        this.#failure = error as Error;
      },
    );
    this.#readMs = this.#clock.nowMs();
    this.#reading = undefined;
  }
}
