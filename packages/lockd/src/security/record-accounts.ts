import type { NameGroups } from '../lock-table/state/record-tally.ts';
import type { Credential } from './credential.ts';

/** The account of the names that no credential may use. */
export const NO_CREDENTIAL = 0;

/**
 * Attributes records to credentials, although records do not name one. A name belongs to the longest `use` prefix that begins it. All prefixes that the same
 * credentials list form one account, so a team gains nothing from more prefixes, or from a second credential.
 */
export class RecordAccounts implements NameGroups {
  /** The sorted names of each account's credentials. */
  readonly owners: readonly (readonly string[])[];
  /** Equal for access files that attribute all names alike. */
  readonly signature: string;
  readonly #byPrefix = new Map<string, number>();
  /** Lengths of the prefixes, the longest first. */
  readonly #lengths: readonly number[];

  constructor(credentials: readonly Credential[]) {
    const users = new Map<string, string[]>();
    for (const credential of credentials)
      for (const prefix of credential.usePrefixes) {
        const names = users.get(prefix) ?? [];
        users.set(prefix, names);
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
