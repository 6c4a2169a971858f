import type { HistoryLine } from '../history/history-line.ts';

/** The settings of a client process, passed as JSON in its first argument. */
export interface WorkerSpec {
  readonly name: string;
  readonly seed: number;
  readonly ttlMs: number;
  /** The endpoints that the client gets: those of the initial members, as they advertise them. */
  readonly endpoints: readonly string[];
  /**
   * The URL of this client's proxy for each node, keyed by the URL that the node advertises. Faults act on the proxies.
   */
  readonly links: Readonly<Record<string, string>>;
  /** The shared secret of embedded instances. */
  readonly secret?: string | undefined;
  readonly codec: 'msgpack' | 'json';
  /** The workloads that run concurrently in the process. All use one session. */
  readonly lanes: readonly ProcessWorkload[];
  /** The port of the external data store that the locks protect. */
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

/** A command from the test harness to a client process, sent as one JSON line on stdin. */
export type WorkerCommand =
  /** The client must keep its event loop busy. */
  | { readonly type: 'block'; readonly ms: number }
  /** The client must report its wall clock. */
  | { readonly type: 'clock' }
  /** The client must begin nothing new, release its locks, close and exit. */
  | { readonly type: 'stop' };

/**
 * A report from a client process to the test harness, sent as one JSON line on stdout. Reports are written immediately,
 * so that the harness knows which locks a killed client held.
 */
export type WorkerReport =
  | { readonly type: 'ready' }
  /** A request is about to be sent. A `line` or `drop` report with its outcome follows, unless the client dies. */
  | { readonly type: 'begin'; readonly line: HistoryLine }
  /** The request certainly had no effect, so it has no line in the history. */
  | { readonly type: 'drop'; readonly owner: string }
  | { readonly type: 'line'; readonly line: HistoryLine }
  /**
   * The client holds a lock that the service may expire at `mayEnd` or later. If the client dies, the harness uses this
   * report to record the lock's expiry in the history.
   */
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
  /** The last protocol messages before an unexpected result, for debugging. */
  | { readonly type: 'trace'; readonly owner: string; readonly why: string; readonly messages: readonly string[] }
  | { readonly type: 'stall'; readonly from: number; readonly to: number }
  | { readonly type: 'blocked'; readonly ms: number }
  | { readonly type: 'clock'; readonly wallMs: number }
  /** The client has read a lock-protected set (`isOn`), or has finished writing it back. */
  | { readonly type: 'work'; readonly set: string; readonly isOn: boolean }
  /** The data store has accepted the client's write, which adds `element` to the set. */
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
