import { sleep } from '../../src/clock.ts';

/** How long a lock is held. If it were released right after its grant, an overlapping holder could not be detected. */
const HOLD_MS = 1;

/** Checks the grants of a load test: a lock never has two holders, and its fencing tokens increase. */
export class GrantLedger {
  readonly violations: string[] = [];
  grants = 0;
  largestToken = 0;
  readonly #holders = new Map<string, string>();
  readonly #lastTokens = new Map<string, number>();

  /** Records that `owner` was granted the lock. The owner must release the lock after this resolves, not before. */
  async hold(name: string, owner: string, token: number): Promise<void> {
    this.grants += 1;
    const holder = this.#holders.get(name);
    if (holder !== undefined)
      this.violations.push(`${owner} was granted ${name} (token ${token}) while ${holder} held it`);
    const last = this.#lastTokens.get(name) ?? 0;
    if (token <= last) this.violations.push(`${owner} was granted ${name} with token ${token} after ${last}`);
    this.#holders.set(name, owner);
    this.#lastTokens.set(name, token);
    this.largestToken = Math.max(this.largestToken, token);
    await sleep(HOLD_MS);
    this.#holders.delete(name);
  }
}
