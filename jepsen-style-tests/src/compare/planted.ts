import type { Edit } from '../sim/planted/edit.ts';
import type { Measure } from './verdict.ts';

/**
 * A loss of availability that the comparison must report.
 *
 * Each names a row and a column that must report it. `FULL_TESTS=1 npx --no-install vitest run compare.slow` checks
 * them all.
 */
export interface Regression {
  readonly name: string;
  /** Its `module` is a source file, because the comparison links sources. */
  readonly edit: Edit;
  readonly row: string;
  readonly measure: Measure;
}

export const REGRESSIONS: readonly Regression[] = [
  {
    name: 'dead-voter-replaced-late',
    edit: { module: 'lockd/src/cluster/timing', find: 'FAILED_AFTER_MS = 5000', replace: 'FAILED_AFTER_MS = 25_000' },
    row: 'voter down, leader crashes, 5',
    measure: 'locks',
  },
  {
    name: 'leader-resigns-in-common-stall',
    edit: {
      module: 'raft/src/core/replication',
      find: 'COMMON_STALL_TIMEOUTS = 240',
      replace: 'COMMON_STALL_TIMEOUTS = 10',
    },
    row: 'busy fleet, follower crashes, 3',
    measure: 'locks',
  },
  {
    name: 'no-fast-failover',
    edit: { module: 'raft/src/core/roles/follower', find: 'if (peer !== leader) return;', replace: 'return;' },
    row: 'healthy, leader crashes, 3',
    measure: 'pauseMs',
  },
  {
    name: 'dead-session-lasts',
    edit: {
      module: 'lockd/src/leases/lease-manager',
      find: 'keptMs = withGrace(ttlMs)',
      replace: 'keptMs = 1000 * withGrace(ttlMs)',
    },
    row: 'healthy, follower crashes, 3',
    measure: 'deadHolderMs',
  },
  {
    name: 'clients-connect-late',
    edit: {
      module: 'client/src/core/client-core',
      find: 'this.connector.start(this.timers.now()); }',
      replace: 'this.#clock.after(25_000, () => this.connector.start(this.timers.now())); }',
    },
    row: 'healthy, rolling deploy, 3',
    measure: 'firstLockMs',
  },
];
