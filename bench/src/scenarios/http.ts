/** Compares the throughput of lockd's HTTP API with that of etcd's JSON gateway. */
import type { DriverSpec } from '../drivers/driver.ts';
import type { Findings } from '../report/report.ts';
import { etcdSystem } from '../systems/etcd-system.ts';
import { startLockd } from '../systems/lockd-system.ts';
import type { RunningSystem } from '../systems/system.ts';
import { type Context, isLeftOut } from './context.ts';
import {
  type Contender,
  connectLoad,
  measureInTurns,
  type PairedOptions,
  throughputTable,
  withCleanups,
} from './paired.ts';

const BASELINE = 'etcd /v3/lock';

export function runHttp(context: Context, options: PairedOptions): Promise<Findings> {
  return withCleanups(async (cleanups) => {
    const notes: string[] = [];
    const contenders: Contender[] = [];
    const add = async (name: string, system: RunningSystem, spec: DriverSpec): Promise<void> => {
      contenders.push({ name, baseline: BASELINE, system, load: await connectLoad(cleanups, spec, options.workers) });
    };
    const lockd = await startLockd(context.scratch, { nodes: 3 });
    cleanups.push(() => lockd.stop());
    const systems: RunningSystem[] = [lockd];
    if (!isLeftOut(context, etcdSystem, notes)) {
      const etcd = await etcdSystem.start(context.scratch);
      cleanups.push(() => etcd.stop());
      systems.push(etcd);
      await add(BASELINE, etcd, { ...etcd.driver, type: 'etcd-http' });
      await add('etcd /v3/kv/txn', etcd, { ...etcd.driver, type: 'etcd-http-txn' });
    }
    await add('lockd /v1/acquire', lockd, { type: 'lockd-http', endpoints: [(await lockd.leader()).client as string] });
    const rows = await measureInTurns(context, contenders, options);
    const description = '3 nodes, every write synced on a majority';
    return {
      title: 'Locks over HTTP',
      systems: systems.map(({ name, version }) => ({ name, version, description })),
      tables: [throughputTable('Acquire and release, uncontended', `× ${BASELINE}`, rows, options)],
      charts: [],
      notes: [
        ...notes,
        "Each worker has one persistent connection to the leader. p99 is that of the acquire. etcd's workers reuse one lease each. Its transaction creates a key if it is absent, and cannot wait for a lock.",
      ],
      data: { rows },
    };
  });
}
