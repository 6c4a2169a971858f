/** The instances of an application that spreads items, as clients in this process. */
import { connect, type LockClient, type Transport, webSocketTransport } from '@lockd/client';

interface Instance {
  readonly locks: LockClient;
  /** Ends its connections, and lets no new one open, as if its process had died. */
  readonly disconnect: () => void;
}

/** What has happened since `Instances.resetCounts()`. */
export interface Counts {
  /** For each start after an earlier owner, the time for which the item had none. */
  readonly gapsMs: number[];
  /** Sent and received by all instances. */
  bytes: number;
}

export class Instances {
  counts: Counts = { gapsMs: [], bytes: 0 };
  readonly #endpoints: readonly string[];
  readonly #items: readonly number[];
  /** The oldest first. */
  readonly #running: Instance[] = [];
  readonly #owners = new Map<number, LockClient>();
  readonly #freedAtMs = new Map<number, number>();
  readonly #errors: unknown[] = [];

  constructor(endpoints: readonly string[], itemCount: number) {
    this.#endpoints = endpoints;
    this.#items = Array.from({ length: itemCount }, (_, id) => id);
  }

  resetCounts(): void {
    this.counts = { gapsMs: [], bytes: 0 };
  }

  /** The number of running functions on each instance. Throws if an item has had two owners, or an error. */
  get shares(): number[] {
    if (this.#errors.length > 0) throw this.#errors[0];
    const byOwner = Map.groupBy(this.#owners.values(), (owner) => owner);
    return this.#running.map(({ locks }) => byOwner.get(locks)?.length ?? 0);
  }

  async start(): Promise<void> {
    const { transport, disconnect } = this.#transport();
    const locks = await connect({ endpoints: this.#endpoints, transport, onReleaseError: () => {} });
    this.#running.push({ locks, disconnect });
    const onError = (error: unknown): void => void this.#errors.push(error);
    locks.spread('sync', { items: () => this.#items, onError }, async (id, { signal }) => {
      if (this.#owners.has(id)) throw new Error(`the item ${id} has two owners`);
      this.#owners.set(id, locks);
      const freedAtMs = this.#freedAtMs.get(id);
      if (freedAtMs !== undefined) this.counts.gapsMs.push(performance.now() - freedAtMs);
      if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve));
      this.#free(id, locks);
    });
  }

  async closeOldest(): Promise<void> {
    await this.#running.shift()?.locks.close({ drain: '8s' });
  }

  async crashOldest(): Promise<void> {
    const { locks, disconnect } = this.#running.shift() as Instance;
    disconnect();
    for (const id of this.#items) this.#free(id, locks);
    await locks.close({ force: true });
  }

  async closeAll(): Promise<void> {
    await Promise.all(this.#running.splice(0).map(({ locks }) => locks.close()));
  }

  #free(id: number, owner: LockClient): void {
    if (this.#owners.get(id) !== owner) return;
    this.#owners.delete(id);
    this.#freedAtMs.set(id, performance.now());
  }

  #transport(): { readonly transport: Transport; readonly disconnect: () => void } {
    const real = webSocketTransport();
    const closers: (() => void)[] = [];
    let isDead = false;
    const open: Transport['open'] = (endpoint, handler) => {
      if (isDead) return { send() {}, close() {} };
      const connection = real.open(endpoint, {
        onOpen: (subprotocol) => handler.onOpen(subprotocol),
        onClose: (reason) => handler.onClose(reason),
        onFrame: (frame) => {
          this.counts.bytes += frame.length;
          handler.onFrame(frame);
        },
      });
      closers.push(() => connection.close());
      return {
        close: () => connection.close(),
        send: (frame) => {
          if (isDead) return;
          this.counts.bytes += frame.length;
          connection.send(frame);
        },
      };
    };
    const disconnect = (): void => {
      isDead = true;
      for (const close of closers) close();
    };
    return { transport: { takesUrls: true, open }, disconnect };
  }
}
