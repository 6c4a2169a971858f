import { LIMITS } from '@lockd/client/protocol';
import type { Credential } from '../access/credential.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import { IDENTITY_LEVEL } from '../lock-table/state/identity.ts';

/** The acquires of one credential that this node has admitted, and that the table may not count yet. */
interface InFlight {
  acquires: { readonly names: number; readonly isPending: () => boolean }[];
  names: number;
  /** The turn in which applied acquires were last removed. */
  turn: number;
}

/**
 * Limits the names that the clients of a credential hold or wait for. The table counts them for the whole cluster, and each node adds its own acquires in
 * flight. So acquires that arrive at several nodes at the same time can exceed a quota.
 */
export class Quotas {
  readonly #table: Pick<LockTable, 'level' | 'namesUsedBy'>;
  readonly #inFlight = new Map<string, InFlight>();
  #turn = 0;

  constructor(table: Pick<LockTable, 'level' | 'namesUsedBy'>) {
    this.#table = table;
  }

  /** Call after entries were applied. */
  onApplied(): void {
    this.#turn++;
  }

  /** Returns why the credential cannot have `names` more now, or undefined. `names` is 0 for a re-entry. */
  refusal({ name, quota }: Credential, names: number): string | undefined {
    if (quota === undefined || this.#table.level < IDENTITY_LEVEL) return undefined;
    const used = this.#table.namesUsedBy(name) + this.#inFlightOf(name).names;
    // A re-entry becomes an ordinary acquire if its hold ends before it is applied. So re-entries are refused too, far above the quota.
    if (names === 0 ? used <= 2 * quota + LIMITS.window : used + names <= quota) return undefined;
    return `credential "${name}" holds or waits for ${used} locks, and ${Math.max(names, 1)} more would exceed its quota of ${quota}: release locks, or raise "quota" in the access file`;
  }

  /** Counts `names` as used while `isPending` returns true. */
  notePending({ name }: Credential, names: number, isPending: () => boolean): void {
    const inFlight = this.#inFlightOf(name);
    inFlight.acquires.push({ names, isPending });
    inFlight.names += names;
  }

  #inFlightOf(credential: string): InFlight {
    const inFlight = this.#inFlight.get(credential) ?? { acquires: [], names: 0, turn: -1 };
    if (inFlight.turn === this.#turn) return inFlight;
    inFlight.acquires = inFlight.acquires.filter(({ isPending }) => isPending());
    inFlight.names = inFlight.acquires.reduce((sum, { names }) => sum + names, 0);
    inFlight.turn = this.#turn;
    this.#inFlight.set(credential, inFlight);
    return inFlight;
  }
}
