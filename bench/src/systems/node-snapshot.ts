import { webSocketTransport } from '@lockd/client';
import { jsonCodec, PROTOCOL_VERSION, TYPE } from '@lockd/client/protocol';
import { waitUntil } from '../processes/children.ts';

const DEADLINE_MS = 120_000;

export interface MadeSnapshot {
  readonly ms: number;
  readonly bytes: number;
  /** The longest time that the making of a snapshot has blocked the node since its start. */
  readonly longestSliceMs: number;
}

/** Lets a node make a snapshot, and waits until it is on disk. `endpoint` is the node's client address. */
export async function makeSnapshot(endpoint: string): Promise<MadeSnapshot> {
  const before = await metricOf(endpoint, 'snapshots_made_total');
  await ask(endpoint);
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

function ask(endpoint: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const connection = webSocketTransport({ codec: 'json' }).open(endpoint, {
      onOpen: () => connection.send(jsonCodec.encode([['hello', { version: PROTOCOL_VERSION, client: 'bench' }]])),
      onFrame: (frame) => {
        for (const message of jsonCodec.decode(frame)) {
          if (message[TYPE] === 'welcome') connection.send(jsonCodec.encode([['admin', 1, 'make-snapshot', {}]]));
          if (message[TYPE] !== 'result') continue;
          resolve();
          connection.close();
        }
      },
      onClose: () => reject(new Error(`${endpoint} closed the connection before it answered`)),
    });
  });
}

export async function metricOf(endpoint: string, name: string): Promise<number> {
  const response = await fetch(new URL('/metrics', endpoint.replace(/^ws/, 'http')));
  const match = new RegExp(`^lockd_${name} (\\S+)$`, 'm').exec(await response.text());
  if (match === null) throw new Error(`no metric lockd_${name} at ${endpoint}`);
  return Number(match[1]);
}
