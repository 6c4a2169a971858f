/**
 * The `--fault` name that selects the simulation in which the cluster is destroyed and restored. It is never chosen at
 * random.
 */
export const CLUSTER_RESTORED = 'cluster restored';

/** The `--fault` name that selects the simulation of operator mistakes. It is never chosen at random. */
export const OPERATOR_MISTAKE = 'operator mistake';

/** The `--fault` name that selects the simulation of leases that span many leaders. It is never chosen at random. */
export const LONG_LEASES = 'leases across leaders';

export const NAMED_RUNS: readonly string[] = [CLUSTER_RESTORED, OPERATOR_MISTAKE, LONG_LEASES];
