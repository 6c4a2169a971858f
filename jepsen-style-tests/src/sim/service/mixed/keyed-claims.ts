import { Violation } from '../../world/violation.ts';

/** A holder relies on its lock until `untilNs`, even if its client has crashed: another process may have the key. */
interface Claim {
  readonly who: string;
  readonly token: number | undefined;
  untilNs: number;
}

/** The latest claim of each name, shared by all clients of a simulation. */
export class KeyedClaims {
  readonly #claims = new Map<string, Claim>();

  /** Throws a `Violation` if the name is already claimed. Ignores a claim that expired before it was reported. */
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
