/** Spreads voters over failure domains. A failure domain is a string of the form `machine` or `zone/machine`. */

/** A member, or an instance that asks to become one, with its failure domain. */
export interface Located {
  /** Undefined if none is known. The instance then counts as the only one in its zone. */
  readonly failureDomain?: string | undefined;
}

/**
 * Selects `count` candidates that cover the most zones, and then the most machines. A later candidate is selected
 * instead of an earlier one only if that improves the spread.
 */
export function mostSpread<Candidate extends Located>(candidates: readonly Candidate[], count: number): Candidate[] {
  const rest = [...candidates];
  const selected: Candidate[] = [];
  const addsNew = (domainOf: (located: Located) => unknown): Candidate | undefined =>
    rest.find((candidate) => !selected.some((other) => domainOf(other) === domainOf(candidate)));
  while (selected.length < count) {
    const next = addsNew(zoneOf) ?? addsNew(machineOf) ?? rest[0];
    if (next === undefined) break;
    selected.push(next);
    rest.splice(rest.indexOf(next), 1);
  }
  return selected;
}

/** Whether `these` cover at least as many zones, and as many machines, as `those`. */
export function spreadsAsWell(these: readonly Located[], those: readonly Located[]): boolean {
  return [zoneOf, machineOf].every(
    (domainOf) => new Set(these.map(domainOf)).size >= new Set(those.map(domainOf)).size,
  );
}

/** Returns the machine on which a quorum of several voters runs, or undefined. */
export function machineWithQuorum(voters: readonly Located[]): string | undefined {
  if (voters.length < 2) return undefined;
  const hasQuorum = (voter: Located): boolean =>
    voters.filter((other) => machineOf(other) === machineOf(voter)).length > voters.length / 2;
  return voters.find(hasQuorum)?.failureDomain;
}

function machineOf(located: Located): unknown {
  return located.failureDomain ?? located;
}

/** Returns the zone of a failure domain. A machine without a zone counts as a zone of its own. */
function zoneOf(located: Located): unknown {
  return located.failureDomain?.split('/', 1)[0] ?? located;
}
