import { type Borrowed, endedEarlyError, otherPoolError, rolledBackError } from './transaction.ts';

interface Pool {
  readonly totalCount?: unknown;
  connect?(): Promise<PoolClient>;
}

type Listener = (event: { readonly code?: unknown }) => void;

interface PoolClient {
  query(sql: string, values?: string[]): Promise<{ readonly command?: string }>;
  /** Older versions of pg lack this method. */
  getTransactionStatus?(): string | null;
  on(event: string, listener: Listener): unknown;
  off(event: string, listener: Listener): unknown;
  release(isBroken: boolean): void;
}

/** The code of PostgreSQL's warning for a COMMIT outside a transaction, which otherwise succeeds. */
const NO_ACTIVE_TRANSACTION = '25P01';
const IDLE = 'I';

export async function borrowFromPg(given: unknown, lockName: string): Promise<Borrowed> {
  const pool = given as Pool | undefined;
  // A pg.Client has `connect` too.
  if (typeof pool?.connect !== 'function' || typeof pool.totalCount !== 'number')
    throw otherPoolError("of sqlFence('postgresql') needs a Pool of pg");
  const client = await pool.connect();
  let isOpen = false;
  let hasEndedEarly = false;
  const listeners = Object.entries<Listener>({
    // Without a listener, a lost connection would crash the process. The next statement reports it.
    error() {},
    drain() {
      hasEndedEarly ||= isOpen && client.getTransactionStatus?.() === IDLE;
    },
    notice({ code }) {
      hasEndedEarly ||= code === NO_ACTIVE_TRANSACTION;
    },
  });
  const checkNotEnded = (): void => {
    if (hasEndedEarly) throw endedEarlyError(lockName);
  };
  for (const [event, listener] of listeners) client.on(event, listener);
  return {
    connection: client,
    query: (sql, values) => client.query(sql, values),
    async begin() {
      await client.query('BEGIN');
      isOpen = true;
    },
    async commit() {
      // A transaction that the function has begun since then has no guard.
      checkNotEnded();
      isOpen = false;
      const { command } = await client.query('COMMIT');
      checkNotEnded();
      if (command === 'ROLLBACK') throw rolledBackError(lockName);
    },
    async rollBack() {
      await client.query('ROLLBACK');
    },
    release(isBroken) {
      for (const [event, listener] of listeners) client.off(event, listener);
      client.release(isBroken);
    },
  };
}
