import { askAdmin } from '@lockd/testkit/raw-client';
import { waitUntil } from '../processes/children.ts';

const DEADLINE_MS = 120_000;

export interface MadeSnapshot {
  readonly ms: number;
  readonly bytes: number;
  /** The longest time for which one step of creating a snapshot has blocked the event loop since the node started. */
  readonly longestSliceMs: number;
}

/**
 * Tells a node to create a snapshot, and waits until the snapshot is on disk. `endpoint` is the node's client address.
 */
export async function makeSnapshot(endpoint: string): Promise<MadeSnapshot> {
  const before = await metricOf(endpoint, 'snapshots_made_total');
  if ((await askAdmin(endpoint, 'make-snapshot', {}, DEADLINE_MS)) === undefined)
    throw new Error(`${endpoint} did not answer make-snapshot`);
  await waitUntil(
    'a snapshot of lockd',
    async () => (await metricOf(endpoint, 'snapshots_made_total')) > before,
    DEADLINE_MS,
  );
  return {
    ms: await metricOf(endpoint, 'snapshot_milliseconds'),
    bytes: await metricOf(endpoint, 'snapshot_bytes'),
    longestSliceMs: await metricOf(endpoint, 'snapshot_slice_max_milliseconds'),
  };
}

export async function metricOf(endpoint: string, name: string): Promise<number> {
  const response = await fetch(new URL('/metrics', endpoint.replace(/^ws/, 'http')));
  const match = new RegExp(`^lockd_${name} (\\S+)$`, 'm').exec(await response.text());
  if (match === null) throw new Error(`no metric lockd_${name} at ${endpoint}`);
  return Number(match[1]);
}
