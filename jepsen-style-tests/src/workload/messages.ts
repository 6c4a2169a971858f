import type { HistoryLine } from '../history/history-line.ts';

/** What the harness tells a client process at its start. It is the first argument, as JSON. */
export interface WorkerSpec {
  readonly name: string;
  readonly seed: number;
  readonly ttlMs: number;
  /** The endpoints that the client gets: those of the initial members, as they advertise them. */
  readonly endpoints: readonly string[];
  /** The client's own links, by the URL that a node advertises. */
  readonly links: Readonly<Record<string, string>>;
  /** The shared secret of embedded instances. */
  readonly secret?: string | undefined;
  readonly codec: 'msgpack' | 'json';
  /** The lanes that run in the process. All use one session. */
  readonly lanes: readonly ProcessWorkload[];
  /** The port of the protected store. */
  readonly storePort: number;
}

export const WORKLOADS = [
  'exclusive',
  'fifo',
  'cancel',
  'lease',
  'shared',
  'semaphore',
  'multi',
  'reentrant',
  'once',
  'convert',
  'steal',
  'maxhold',
  'minhold',
  'lockdelay',
  'unfenced',
  'fenced',
] as const;
export type WorkloadName = (typeof WORKLOADS)[number];

/** The workloads on real processes. The simulator has no HTTP. */
export const PROCESS_WORKLOADS: readonly ProcessWorkload[] = [...WORKLOADS, 'http'];
export type ProcessWorkload = WorkloadName | 'http';

/** What the harness sends to a client: one JSON object for each line of stdin. */
export type WorkerCommand =
  /** The client must keep its event loop busy. */
  | { readonly type: 'block'; readonly ms: number }
  /** The client must report its wall clock. */
  | { readonly type: 'clock' }
  /** The client must begin nothing new, release its locks, close and exit. */
  | { readonly type: 'stop' };

/**
 * What a client sends to the harness: one JSON object for each line of stdout. It is written at once, so that the
 * harness knows what a killed client held.
 */
export type WorkerReport =
  | { readonly type: 'ready' }
  /** A request is about to be sent. A `line` or a `drop` follows, unless the client dies. */
  | { readonly type: 'begin'; readonly line: HistoryLine }
  /** The request certainly had no effect, so it has no line in the history. */
  | { readonly type: 'drop'; readonly owner: string }
  | { readonly type: 'line'; readonly line: HistoryLine }
  /** The client holds a lock. From `mayEnd` on the service may end the grant. Its `expire` line replaces this. */
  | {
      readonly type: 'hold';
      readonly owner: string;
      readonly key: string;
      readonly token: number;
      readonly mayEnd: number;
    }
  /** A release is about to be sent. */
  | { readonly type: 'releasing'; readonly owner: string; readonly at: number }
  | { readonly type: 'error'; readonly code: string; readonly message: string }
  /** The last messages before an anomaly. */
  | { readonly type: 'trace'; readonly owner: string; readonly why: string; readonly messages: readonly string[] }
  | { readonly type: 'stall'; readonly from: number; readonly to: number }
  | { readonly type: 'blocked'; readonly ms: number }
  | { readonly type: 'clock'; readonly wallMs: number }
  /** The client begins or ends its work between reading and writing a protected set. */
  | { readonly type: 'work'; readonly set: string; readonly isOn: boolean }
  /** The store has added an element. */
  | { readonly type: 'added'; readonly set: string; readonly element: string }
  | { readonly type: 'rejected'; readonly set: string }
  | {
      readonly type: 'once';
      readonly key: string;
      readonly start: number;
      readonly end: number;
      readonly completed: number | null;
    }
  /** The client itself detected a violation. */
  | { readonly type: 'violation'; readonly check: string; readonly what: string };
