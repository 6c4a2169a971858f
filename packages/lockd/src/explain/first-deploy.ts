/**
 * Part of the warning of a new cluster, if no earlier one is known. The dashboard does not count it as a fault. A wire
 * value: dashboards of other versions search for it, so never reword it.
 */
export const EXPECTED_AT_FIRST = 'That is expected only on the first deploy.';
