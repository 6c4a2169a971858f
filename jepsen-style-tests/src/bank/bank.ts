/** What the harness and its tellers share. */

export type Dialect = 'postgresql' | 'mysql';

/** One way to run a transaction on one database, with accounts and locks of its own. */
export interface Bank {
  readonly id: number;
  readonly dialect: Dialect;
  /** `FENCE_TRANSACTION`, `CONTROL`, or a library that calls `guard`. */
  readonly way: string;
  /** The socket of the bank's relay. */
  readonly socket: string;
}

export const FENCE_TRANSACTION = 'fence.transaction';
export const CONTROL = 'no fence (control)';

export interface TellerSettings {
  readonly endpoints: readonly string[];
  readonly banks: readonly Bank[];
  readonly seed: number;
}

/** What a teller sends to the harness after each transfer. */
export interface Receipt {
  readonly bank: number;
  readonly transfer: string;
  /** `rejected`: the fence has stopped a former holder. `rolled back`: the last error was retryable. */
  readonly outcome: 'committed' | 'rejected' | 'rolled back' | 'unknown';
  readonly retries: number;
}

/** What the harness sends to a teller: it shall freeze just after it has begun its next writes. */
export interface AimedFreeze {
  readonly forMs: number;
}

/** Any two transfers among three accounts conflict. */
export function accountsOf({ id }: Bank): readonly number[] {
  return [3 * id, 3 * id + 1, 3 * id + 2];
}

/** Returns the rows of a result in the form of any library. */
export function rowsOf(result: unknown): readonly Readonly<Record<string, unknown>>[] {
  const rows = (result as { readonly rows?: unknown[] }).rows ?? (result as unknown[]);
  return (Array.isArray(rows[0]) ? rows[0] : rows) as never;
}
