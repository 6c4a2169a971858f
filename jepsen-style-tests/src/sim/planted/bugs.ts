import { APPLICATION_BUGS } from './bugs/applications.ts';
import { AUTOPILOT_BUGS } from './bugs/autopilot.ts';
import { DISCOVERY_BUGS } from './bugs/discovery.ts';
import { DISKS_BUGS } from './bugs/disks.ts';
import { ELECTIONS_BUGS } from './bugs/elections.ts';
import { IDENTITY_BUGS } from './bugs/identity.ts';
import { KUBERNETES_BUGS } from './bugs/kubernetes.ts';
import { LEASES_BUGS } from './bugs/leases.ts';
import { LEVELS_BUGS } from './bugs/levels.ts';
import { LOCK_TABLE_BUGS } from './bugs/lock-table.ts';
import { READS_BUGS } from './bugs/reads.ts';
import { RECOVERY_BUGS } from './bugs/recovery.ts';
import { REPLICATION_BUGS } from './bugs/replication.ts';
import { SDK_BUGS } from './bugs/sdk.ts';
import { SLOWNESS_BUGS } from './bugs/slowness.ts';
import { SNAPSHOTS_BUGS } from './bugs/snapshots.ts';
import type { PlantedBug } from './planted-bug.ts';

/**
 * Bugs known from other systems, which can be injected into lockd to test that the simulator detects them. They are
 * ordered by layer, from the log to the client.
 */
export const PLANTED_BUGS: readonly PlantedBug[] = [
  ...ELECTIONS_BUGS,
  ...REPLICATION_BUGS,
  ...READS_BUGS,
  ...DISKS_BUGS,
  ...SNAPSHOTS_BUGS,
  ...IDENTITY_BUGS,
  ...LOCK_TABLE_BUGS,
  ...LEASES_BUGS,
  ...SDK_BUGS,
  ...SLOWNESS_BUGS,
  ...LEVELS_BUGS,
  ...RECOVERY_BUGS,
  ...AUTOPILOT_BUGS,
  ...DISCOVERY_BUGS,
  ...KUBERNETES_BUGS,
  ...APPLICATION_BUGS,
];

export function bugNamed(name: string | undefined): PlantedBug | undefined {
  return PLANTED_BUGS.find((bug) => bug.name === name);
}
