/** An account in a fenced database. Its check knows nothing of grants, and judges only what an application would see. */
import type { AcquireLockOptions, HeldLock, LockClient } from '@lockd/client';
import { Violation } from './violation.ts';

/** Each deposit reads the balance, and later writes it back, raised by one. The fence guards both. */
export class FencedAccount {
  /** The name of the account's lock. */
  readonly name: string;
  #balance = 0;
  #deposits = 0;
  #highestToken = 0;

  constructor(name: string) {
    this.name = name;
  }

  /** The number of deposits that the fence has accepted. */
  get deposits(): number {
    return this.#deposits;
  }

  /** Returns the balance, or undefined if the fence refuses the fencing token. */
  read(token: number): number | undefined {
    return this.#admits(token) ? this.#balance : undefined;
  }

  /** Completes the deposit that has read `balance`, unless the fence refuses. Throws if that loses another deposit. */
  write(token: number, balance: number): void {
    if (!this.#admits(token)) return;
    this.#balance = balance + 1;
    this.#deposits += 1;
    if (this.#balance === this.#deposits) return;
    const what = `${this.name} has a balance of ${this.#balance} after ${this.#deposits} accepted deposits, written with token ${token}`;
    throw new Violation('no deposit is lost', what);
  }

  #admits(token: number): boolean {
    this.#highestToken = Math.max(token, this.#highestToken);
    return token === this.#highestToken;
  }
}

/** The ways from a deposit's read to its write. */
export const DEPOSIT_PATHS = ['direct', 'reentrant', 'two deep'] as const;

export interface Deposit {
  readonly path: (typeof DEPOSIT_PATHS)[number];
  /** The options of the lock under which the deposit reads. */
  readonly options: Pick<AcquireLockOptions, 'wait' | 'lease' | 'maxHold' | 'steal'>;
  /** Runs between the read and the write. */
  readonly work: (lock: HeldLock) => Promise<void>;
}

/** Deposits like an application that ignores its lock's signal. Rejects like `withLock`, or with a `Violation`. */
export function deposit(client: LockClient, account: FencedAccount, { path, options, work }: Deposit): Promise<void> {
  const { name } = account;
  const { wait } = options;
  return client.withLock(name, options, async (lock) => {
    const balance = account.read(lock.token);
    if (balance === undefined) return;
    await work(lock);
    const write = ({ token }: HeldLock): void => account.write(token, balance);
    const helper = (): Promise<void> => client.withLock(name, { wait, reentrant: lock }, write);
    if (path === 'direct') write(lock);
    else if (path === 'two deep') await client.withLock(`${name} ledger`, { wait, mode: 'shared' }, helper);
    else await helper();
  });
}
