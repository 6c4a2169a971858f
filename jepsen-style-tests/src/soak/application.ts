/** What the harness and its application processes share. */
import type { NodeStatus } from '@lockd/client/protocol';
import type { NodeProcess } from '../cluster/node-process.ts';

export const SCHEDULES = [
  { name: 'reminders', everyMs: 2000, workMs: 100 },
  { name: 'invoices', everyMs: 3000, workMs: 1500 },
] as const;

/** A schedule that calls `each`. A run outlasts the interval, so that nearly every fault finds one in progress. */
export const BATCH = { name: 'statements', everyMs: 2000, items: 45, concurrency: 3 } as const;

/** The locks under which applications work, up to the colon in their names. */
export const KINDS_OF_WORK: readonly string[] = [
  'stock',
  'pool',
  'poller',
  'webhook',
  ...SCHEDULES.map(({ name }) => name),
];

export interface ApplicationSettings {
  readonly name: string;
  readonly journal: string;
  readonly seed: number;
  readonly ttlMs: number;
  readonly sampleMs: number;
}

/** What the harness sends to an application: it shall block its event loop, or all threads of its pool. */
export interface Blockade {
  readonly of: 'event loop' | 'thread pool';
  readonly forMs: number;
}

/** How far an application's workload has come. */
export interface WorkProgress {
  /** When it requested the latest lock that it got. */
  servedNs: number;
  /** When it last held a lock for each of the `KINDS_OF_WORK`. */
  readonly workedNs: Record<string, number>;
  /** The latest item that it has begun, while it runs `BATCH`. */
  batch?: { readonly tick: string; readonly item: number } | undefined;
}

/** What an application sends to the harness, several times a second. */
export interface Progress extends WorkProgress {
  /** Set if this process hosts a node. */
  node: NodeStatus | undefined;
  /** When its last `Blockade` ended, if that had an effect. */
  unblockedNs: number;
}

export function progressOf(application: NodeProcess): Progress | undefined {
  return application.lastMessage as Progress | undefined;
}
