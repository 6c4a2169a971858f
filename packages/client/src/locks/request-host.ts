import type { CallPipeline } from '../calls/pipeline.ts';
import type { Connector } from '../connection/connector.ts';
import type { KeepContext } from '../time/context.ts';
import type { TimerQueue } from '../time/timer-queue.ts';
import type { Blockers } from './blockers.ts';
import type { Hold } from './hold.ts';

/** The parts of a client that its requests and locks work with. */
export interface RequestHost {
  readonly timers: TimerQueue;
  readonly connector: Connector;
  /** How long a disposal or a close waits for its releases. */
  readonly releaseTimeoutMs: number;
  readonly calls: CallPipeline;
  /** For listeners of the program. */
  readonly keepContext: KeepContext;
  readonly blockers: Blockers;
  /** Whether options that do not exist are refused. */
  readonly isStrict: boolean;
  /** Whether the clock is the machine's, and not that of a test. */
  readonly isOnRealTime: boolean;
  /** Text in front of each name in the cluster. */
  readonly prefix: string;
  /** Called whenever the program reads the `signal` of a lock. */
  onSignalRead(hold: Hold): void;
  /** Calls `onReleaseError`. If that throws, calls `onListenerError`. */
  reportReleaseError(error: unknown): void;
  /** Sends everything that was submitted at the end of this turn. */
  flushSoon(): void;
}
