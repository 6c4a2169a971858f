import type { Chance, SimulatedProcess, World } from '@lockd/raft/testing';
import type { Pod as ApiPod, PodApi, PodListener, PodQuery } from 'lockd/service';
import type { RunParts } from '../world/run.ts';

const TIMEOUT_MS = 5000;
/** The longest delay of an API response. It is long enough for several elections and a deploy to happen meanwhile. */
export const SLOWEST_ANSWER_MS = 15_000;

/** A container that calls the API. */
export interface Caller {
  readonly process: SimulatedProcess;
  /** Name of the caller's pod. Its service account token ends with it. */
  readonly pod: string;
  readonly isConnected: () => boolean;
}

/** A model of the Kubernetes API server: the pods of one namespace, consistent reads and watches. */
export class ApiServer {
  /** Whether answers are always quick and successful while the server is up. */
  readonly isReliable: boolean;
  /**
   * Lets a scenario choose the delay, in milliseconds, of the response to a pod list request. `undefined`: a random
   * delay.
   */
  delayOf: ((caller: Caller) => number | undefined) | undefined;
  readonly #world: World;
  readonly #counters: RunParts['counters'];
  readonly #chance: Chance;
  readonly #faultsPerMille: number;
  readonly #pods = new Map<string, ApiPod>();
  readonly #watches = new Map<() => void, Caller & { readonly endUs: number }>();
  #isDown = false;

  constructor({ world, counters }: RunParts, chance: Chance) {
    this.#world = world;
    this.#counters = counters;
    this.#chance = chance;
    this.#faultsPerMille = chance.pick([0, 0, 30, 120]);
    this.isReliable = this.#faultsPerMille === 0;
  }

  get isDown(): boolean {
    return this.#isDown;
  }

  set isDown(isDown: boolean) {
    if (isDown) this.#counters.add('API outage');
    this.#isDown = isDown;
    this.#notify();
  }

  get(name: string): ApiPod | undefined {
    return this.#pods.get(name);
  }

  /** Whether this pod has a watch that stays open for another second. */
  isWatchedBy(name: string): boolean {
    return this.#watches
      .values()
      .some(({ pod, process, endUs }) => pod === name && process.isAlive && endUs > this.#world.nowUs + 1_000_000);
  }

  create(pod: ApiPod): void {
    this.#pods.set(pod.name, pod);
  }

  /** Changes a pod's fields and notifies the watchers. Does nothing if the pod has been removed. */
  update(name: string, change: Partial<ApiPod>): void {
    const pod = this.#pods.get(name);
    if (pod !== undefined) this.#pods.set(name, { ...pod, ...change });
    this.#notify();
  }

  remove(name: string): void {
    this.#pods.delete(name);
    this.#notify();
  }

  clientFor(caller: Caller): PodApi {
    return {
      list: (query) => this.#list(caller, query),
      watch: async (name, onPod, signal) => {
        const query = { name };
        const [first] = await this.#list(caller, query);
        if (signal.aborted) return;
        onPod(first, false);
        if (!this.#pods.has(caller.pod)) throw new Error('the Kubernetes API has responded with 401');
        if (!signal.aborted) await this.#follow(caller, query, first, onPod, signal);
      },
    };
  }

  #list(caller: Caller, query: PodQuery): Promise<readonly ApiPod[]> {
    const chance = this.#chance;
    return new Promise((resolve, reject) => {
      const fail = (afterMs: number, reason: string): void =>
        this.#deliver(caller, afterMs, () => reject(new Error(`the Kubernetes API ${reason}`)));
      this.#world.in(chance.between(500, 20_000), () => {
        if (this.#isDown || !caller.isConnected()) return fail(chance.pick([1, TIMEOUT_MS]), 'does not respond');
        if (!this.#pods.has(caller.pod)) return fail(1, 'has responded with 401');
        const fault = chance.perMille(this.#faultsPerMille) ? chance.pick(['slow', 'slow', '401', '429']) : undefined;
        if (fault !== undefined) this.#counters.add(`API answer: ${fault}`);
        if (fault === '401' || fault === '429') return fail(chance.between(1, 20), `has responded with ${fault}`);
        const pods = this.#select(query);
        const slowMs = fault === 'slow' ? chance.pick([300, 300, 1000, 3000, SLOWEST_ANSWER_MS]) : 20;
        this.#deliver(caller, this.delayOf?.(caller) ?? chance.between(1, slowMs), () => resolve(pods));
      });
    });
  }

  /**
   * Serves a watch: sends the pod's changes after the state `first`, in order. A caller that is partitioned from the
   * API server gets neither changes nor an error.
   */
  #follow(
    caller: Caller,
    query: PodQuery,
    first: ApiPod | undefined,
    onPod: PodListener,
    signal: AbortSignal,
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      const delayMs = this.#chance.between(1, 30);
      let sent = first;
      const end = (): void => {
        this.#watches.delete(send);
        signal.removeEventListener('abort', end);
        resolve();
      };
      const send = (): void => {
        const [pod] = this.#select(query);
        if (this.#isDown) {
          this.#watches.delete(send);
          this.#deliver(caller, delayMs, () => reject(new Error('the Kubernetes API has closed the connection')));
        } else if (pod !== sent && caller.isConnected()) {
          const last = sent;
          sent = pod;
          this.#deliver(caller, delayMs, () => this.#watches.has(send) && onPod(pod ?? last, pod === undefined));
        }
      };
      const lifeMs = this.#chance.between(5000, 60_000);
      this.#watches.set(send, { ...caller, endUs: this.#world.nowUs + 1000 * lifeMs });
      signal.addEventListener('abort', end);
      this.#deliver(caller, lifeMs, () => {
        if (this.#watches.has(send)) this.#counters.add('watch expired');
        end();
      });
      send();
    });
  }

  /** Returns the pods that match the query. Only label selectors of the form `key=value` are supported. */
  #select({ selector, name }: PodQuery): ApiPod[] {
    const [key, value] = selector?.split('=') ?? [];
    return [...this.#pods.values()].filter(
      (pod) => pod.name === (name ?? pod.name) && (key === undefined || pod.labels[key] === value),
    );
  }

  #deliver({ process }: Caller, afterMs: number, callback: () => unknown): void {
    process.clock.after(afterMs, () => {
      callback();
      this.#world.touch();
    });
  }

  #notify(): void {
    for (const send of [...this.#watches.keys()]) send();
  }
}
