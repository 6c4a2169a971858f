/** What the harness, its clerks and its provider share. */
import type { KeyedHold } from '@lockd/client';

/** The provider's quota. */
export const LIMITS = { concurrency: 4, rate: 16, per: 1000, maxHold: '2s' } as const;
export const TOKENS = { rate: 60_000, per: 2000 } as const;
/** The budget of each customer account, whose limiter surrounds the provider's. */
export const BUDGET = { rate: 20_000, per: '1d' } as const;
/** What a call costs its account. Only four fit, so that even a slow run uses budgets up. */
export const PRICE = 4001;

export interface ClerkSettings {
  readonly endpoints: readonly string[];
  readonly provider: string;
  readonly seed: number;
}

/** `decline`: the provider refuses the card. `crash`: the clerk dies after the charge. */
export type Fate = 'pay' | 'decline' | 'crash';

/** From the harness to a clerk. */
export interface Order {
  readonly cart: number;
  readonly hold: KeyedHold;
  readonly fate: Fate;
}

/** From a clerk to the harness. `outcome` is `sold`, `declined`, or the code of an error. */
export interface Receipt {
  readonly cart: number;
  readonly outcome: string;
}

/** From a clerk to the provider. A call of the background batch has no `charge`. */
export interface ProviderCall {
  /** When the limiter started the function, on the machine's monotonic clock. */
  readonly startedNs: number;
  readonly takesMs: number;
  readonly tokens: number;
  /** Set if the call is paid from the budget of this account. */
  readonly account?: number | undefined;
  readonly charge?: { readonly cart: number; readonly idempotencyKey: string } | undefined;
}

/** From a clerk to the provider, once it has obeyed a 429. The times are on the machine's monotonic clock. */
export interface PauseReport {
  readonly askedNs: number;
  readonly storedNs: number;
}
