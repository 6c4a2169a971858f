/** The fault name that selects the runs of `restores/`. No other run draws it. */
export const CLUSTER_RESTORED = 'cluster restored';

/** Asks for a run in which the operator makes mistakes. No other run draws it. */
export const OPERATOR_MISTAKE = 'operator mistake';
