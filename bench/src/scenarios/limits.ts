import { connect } from '@lockd/client';
import { ProtocolClient } from '../load/protocol-client.ts';
import { waitUntil } from '../processes/children.ts';
import { formatCount, formatMebibytes } from '../report/format.ts';
import { ABSENT, type Findings } from '../report/report.ts';
import { type LockdOptions, startLockd } from '../systems/lockd-system.ts';
import { readLongestTurnMs, readNodeMemory } from '../systems/node-probe-client.ts';
import { makeSnapshot, metricOf } from '../systems/node-snapshot.ts';
import type { Context } from './context.ts';
import { LIMIT_CASES, type LimitCase } from './limit-cases.ts';

export interface LimitsOptions {
  /** `--max-old-space-size` of the node, in MiB. */
  readonly heap: number;
  /** Runs only the cases whose name contains one of these strings. */
  readonly only?: readonly string[];
}

const PHASES = ['fill', 'snapshot', 'restart', 'use', 'close'] as const;
type Phase = (typeof PHASES)[number];

export interface LimitResult {
  readonly name: string;
  readonly maximum: number;
  readonly count: number;
  readonly refusal: string | undefined;
  /** How much the node's heap grew when it was filled with state, measured after garbage collection. */
  readonly heapBytes: number;
  /** Like `heapBytes`, but measured after the node has restarted and restored the state from its snapshot. */
  readonly restoredHeapBytes: number;
  readonly estimatedBytes: number;
  readonly longestTurnMs: Readonly<Record<Phase, number>>;
  /** Whether an unrelated client kept its lock while the node was filled, restarted and emptied. */
  readonly isBystanderSafe: boolean;
}

const CLEARED_DEADLINE_MS = 300_000;

/**
 * For each limit in docs/reference/limits.md, fills a new node until it reaches the limit or refuses requests for lack
 * of memory.
 */
export async function runLimits(context: Context, { heap, only = [''] }: LimitsOptions): Promise<Findings> {
  const results: LimitResult[] = [];
  for (const limit of LIMIT_CASES.filter(({ name }) => only.some((part) => name.includes(part)))) {
    const result = await runLimit(context, limit, heap);
    context.log(`limits: ${rowOf(result).join(' | ')}`);
    results.push(result);
  }
  const title = `Limits, with a heap of ${formatCount(heap)} MiB`;
  const columns = ['what', 'maximum', 'reached', 'refused with', 'heap MiB', 'restored MiB', 'estimate MiB'];
  const table = {
    title,
    columns: [...columns, ...PHASES.map((phase) => `${phase} ms`), 'bystander'],
    rows: results.map(rowOf),
    notes: [
      'Each row is a new node. One client fills it. The node makes a snapshot, is killed and restarts. The client then uses the state in the most expensive way, and closes its sessions.',
      'The `ms` columns give the longest turn of the event loop in each phase, without garbage collection. It is CPU time on Linux, and elapsed time elsewhere.',
    ],
  };
  return { title, systems: [], tables: [table], charts: [], notes: [], data: results };
}

function rowOf(result: LimitResult): string[] {
  const { name, maximum, count, refusal, heapBytes, restoredHeapBytes, estimatedBytes, longestTurnMs } = result;
  return [
    name,
    formatCount(maximum),
    formatCount(count),
    refusal?.split(':')[0] ?? ABSENT,
    ...[heapBytes, restoredHeapBytes, estimatedBytes].map(formatMebibytes),
    ...PHASES.map((phase) => formatCount(longestTurnMs[phase])),
    result.isBystanderSafe ? 'kept its lock' : 'LOST ITS LOCK',
  ];
}

export async function runLimit(context: Context, limit: LimitCase, heapMib: number): Promise<LimitResult> {
  const options: LockdOptions = {
    nodes: 1,
    probe: true,
    timesTurns: true,
    nodeOptions: `--max-old-space-size=${heapMib}`,
  };
  let cluster = await startLockd(context.scratch, options);
  let { pid } = await cluster.leader();
  const endpoint = cluster.endpoints[0] as string;
  const client = new ProtocolClient(endpoint);
  const bystander = await connect({ endpoints: [endpoint], sessionTtl: '1h' });
  const longestTurnMs = { fill: 0, snapshot: 0, restart: 0, use: 0, close: 0 };
  const during = async <Result>(phase: Phase, work: () => Promise<Result>): Promise<Result> => {
    const fromMs = Date.now();
    const result = await work();
    longestTurnMs[phase] = await readLongestTurnMs(cluster.probeDirectory, pid, fromMs);
    return result;
  };
  const heapUsed = async (): Promise<number> => (await readNodeMemory(cluster.probeDirectory, pid)).heapUsed;
  try {
    const lock = await bystander.acquire('bystander');
    const emptyBytes = await heapUsed();
    const filled = await during('fill', () => limit.grow(client, limit.maximum));
    const { refusal } = client;
    const heapBytes = (await heapUsed()) - emptyBytes;
    const estimatedBytes = await metricOf(endpoint, 'table_bytes');
    await during('snapshot', () => makeSnapshot(endpoint));
    process.kill(pid, 'SIGKILL');
    await cluster.stop();
    await during('restart', async () => {
      cluster = await startLockd(context.scratch, { ...options, again: cluster });
      ({ pid } = await cluster.leader());
      await client.reconnect();
    });
    const restoredHeapBytes = (await heapUsed()) - emptyBytes;
    await during('use', async () => await filled.use?.());
    await during('close', async () => {
      client.disconnect();
      await client.reconnect();
      await client.closeSessions();
      const isCleared = async (): Promise<boolean> =>
        (await metricOf(endpoint, 'held')) + (await metricOf(endpoint, 'waiting')) <= 1;
      await waitUntil('the locks of closed sessions to be released', isCleared, CLEARED_DEADLINE_MS, 200);
    });
    const { holders } = await bystander.inspect('bystander');
    const isBystanderSafe = lock.held && holders[0]?.token === lock.token;
    const { name, maximum } = limit;
    const memory = { heapBytes, restoredHeapBytes, estimatedBytes };
    return { name, maximum, count: filled.count, refusal, ...memory, longestTurnMs, isBystanderSafe };
  } finally {
    client.disconnect();
    await bystander.close();
    await cluster.stop();
  }
}
