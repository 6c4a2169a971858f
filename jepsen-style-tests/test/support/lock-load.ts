import { connect, type LockClient, type LockdError } from '@lockd/client';
import { sleep } from '../../src/clock.ts';
import { GrantLedger } from './grant-ledger.ts';

/** The pause between two acquires of a worker. Without it, the load starves tests that run in parallel. */
const REST_MS = 150;

/** Workers that acquire and release locks until `stop` is called. Any refusal or lost lock makes `stop` reject. */
export class LockLoad {
  readonly ledger: GrantLedger = new GrantLedger();
  readonly clients: readonly LockClient[];
  readonly #workers: Promise<void>[];
  /** Whether acquires may be refused with LOCKD_OVERLOADED, as by a node whose disk is full. */
  mayBeRefused = false;
  #isStopped = false;

  constructor(
    clients: readonly LockClient[],
    { workers, names }: { readonly workers: number; readonly names: number },
  ) {
    this.clients = clients;
    this.#workers = Array.from({ length: workers }, (_, worker) =>
      this.#run(`worker-${worker}`, clients[worker % clients.length] as LockClient, `load:${worker % names}`),
    );
    // `stop` awaits the workers later. Until then, a rejection must not be reported as unhandled.
    for (const worker of this.#workers) worker.catch(() => {});
  }

  static async start(
    endpoints: readonly string[],
    options: {
      readonly clients: number;
      readonly workers: number;
      readonly names: number;
      /** The `connect` function of another SDK version. Defaults to the current SDK. */
      readonly connect?: typeof connect;
    },
  ): Promise<LockLoad> {
    const open = options.connect ?? connect;
    const clients = await Promise.all(
      Array.from({ length: options.clients }, () => open({ endpoints: [...endpoints], sessionTtl: '30s' })),
    );
    return new LockLoad(clients, options);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#workers);
    await Promise.all(this.clients.map((client) => client.close()));
  }

  async #run(owner: string, client: LockClient, name: string): Promise<void> {
    while (!this.#isStopped) {
      const lock = await client.acquire(name, { wait: '60s' }).catch((error: LockdError) => {
        if (!this.mayBeRefused || error.code !== 'LOCKD_OVERLOADED') throw error;
      });
      if (lock !== undefined) {
        await this.ledger.hold(name, owner, lock.token);
        await lock.release();
      }
      await sleep(REST_MS);
    }
  }
}
