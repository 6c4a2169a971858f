import type { Findings } from '../report/report.ts';
import { startLockd } from '../systems/lockd-system.ts';
import type { Context } from './context.ts';
import { runW1, type W1Cell, type W1Options, w1Chart, w1Tables } from './w1-uncontended.ts';

export interface ClusterSizeOptions extends W1Options {
  readonly sizes: readonly number[];
}

/**
 * Measures uncontended throughput on clusters of several sizes. The clusters run one at a time, so that they do not
 * compete for CPU.
 */
export async function runClusterSize(context: Context, options: ClusterSizeOptions): Promise<Findings> {
  const cells: W1Cell[] = [];
  for (const nodes of options.sizes) {
    const cluster = await startLockd(context.scratch, { nodes });
    try {
      cells.push(...(await runW1(context, [{ ...cluster, name: `${nodes} nodes` }], options)));
    } finally {
      await cluster.stop();
    }
  }
  return {
    title: `Throughput with ${options.sizes.join(', ')} nodes`,
    systems: [],
    tables: w1Tables(cells, options).map((table) => ({
      ...table,
      title: `${table.title}, by cluster size`,
    })),
    charts: [w1Chart(cells)],
    notes: ['All nodes share this machine’s cores: more nodes mean less CPU for each.'],
    data: cells,
  };
}
