/**
 * The `--fault` name that selects the simulation in which the cluster is destroyed and restored. It is never chosen at
 * random.
 */
export const CLUSTER_RESTORED = 'cluster restored';

/** The `--fault` name that selects the simulation of operator mistakes. It is never chosen at random. */
export const OPERATOR_MISTAKE = 'operator mistake';
