import type { NameGroups } from '../lock-table/state/record-tally.ts';
import type { Credential } from './credential.ts';

/** The index of the catch-all account in `RecordAccounts`, for lock names that no credential may use. */
export const NO_CREDENTIAL = 0;

/**
 * Attributes job completion records to credentials by lock name, because a record does not store its credential. A name
 * belongs to its longest matching `use` prefix. Prefixes that the same set of credentials may use form one account, so
 * a team cannot get a larger share by adding prefixes or credentials.
 */
export class RecordAccounts implements NameGroups {
  /** For each account (a group of name prefixes), the sorted names of the credentials that may use those prefixes. */
  readonly owners: readonly (readonly string[])[];
  /** A string that is equal for two access files if they assign all names to the same accounts. */
  readonly signature: string;
  readonly #byPrefix = new Map<string, number>();
  /** Lengths of the prefixes, the longest first. */
  readonly #lengths: readonly number[];

  constructor(credentials: readonly Credential[]) {
    const users = new Map<string, string[]>();
    for (const credential of credentials)
      for (const prefix of credential.usePrefixes) {
        const names = users.getOrInsert(prefix, []);
        names.push(credential.name);
      }
    const owners: string[][] = [[]];
    const accounts = new Map<string, number>();
    for (const [prefix, names] of users) {
      const key = JSON.stringify(names.sort());
      if (!accounts.has(key)) accounts.set(key, owners.push(names) - 1);
      this.#byPrefix.set(prefix, accounts.get(key) as number);
    }
    this.owners = owners;
    this.signature = JSON.stringify([...users]);
    this.#lengths = [...new Set([...users.keys()].map(({ length }) => length))].sort((a, b) => b - a);
  }

  get count(): number {
    return this.owners.length;
  }

  groupOf(name: string): number {
    for (const length of this.#lengths) {
      const account = length > name.length ? undefined : this.#byPrefix.get(name.slice(0, length));
      if (account !== undefined) return account;
    }
    return NO_CREDENTIAL;
  }
}
