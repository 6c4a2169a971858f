import { Violation } from '../../world/violation.ts';

/**
 * A period in which a client relies on a keyed lock. The period lasts until `untilNs` even if the client crashes,
 * because the client may have passed the lock's key to another process.
 */
interface Claim {
  readonly who: string;
  readonly token: number | undefined;
  untilNs: number;
}

/** Checks that the holders of a keyed lock never overlap, across all clients of a simulation. */
export class KeyedClaims {
  readonly #claims = new Map<string, Claim>();

  /**
   * Records a holder of the lock `name`. Throws a `Violation` if the previous holder's lease is still valid, or if the
   * token did not increase. Ignores a claim that has already expired.
   */
  add(name: string, claim: Claim, nowNs: number): void {
    if (claim.untilNs < nowNs) return;
    const before = this.#claims.get(name);
    this.#claims.set(name, claim);
    if (before === undefined || before === claim) return;
    if (before.untilNs > nowNs)
      throw new Violation(
        'never two holders',
        `${claim.who} gets ${name} ${(before.untilNs - nowNs) / 1e6} ms before the lease of ${before.who} ends`,
      );
    if (claim.token !== undefined && claim.token <= (before.token ?? 0))
      throw new Violation(
        'monotonic tokens',
        `${claim.who} gets ${name} with token ${claim.token} after ${before.token}`,
      );
  }
}
