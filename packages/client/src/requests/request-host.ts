import type { Connector } from '../connection/connector.ts';
import type { ClientMessage } from '../protocol/index.ts';
import type { KeepContext } from '../time/context.ts';
import type { TimerQueue } from '../time/timer-queue.ts';
import type { BackgroundReleases } from './background-releases.ts';
import type { Blockers } from './blockers.ts';
import type { EarlyCalls } from './early-calls.ts';
import type { Hold } from './hold.ts';
import type { ReleaseTimeout } from './release-timeout.ts';

/** The parts of a client that its requests and locks work with. */
export interface RequestHost {
  readonly timers: TimerQueue;
  readonly connector: Connector;
  readonly releaseTimeout: ReleaseTimeout;
  readonly backgroundReleases: BackgroundReleases;
  /** For listeners of the program. */
  readonly keepContext: KeepContext;
  readonly blockers: Blockers;
  /** Set until a client that connects in the background is ready. */
  readonly earlyCalls: EarlyCalls | undefined;
  /** Whether options that do not exist are refused. */
  readonly isStrict: boolean;
  /** Whether the clock is the machine's, and not that of a test. */
  readonly isOnRealTime: boolean;
  /** Text in front of each name in the cluster. */
  readonly prefix: string;
  /** Called whenever the program reads the `signal` of a lock. */
  onSignalRead(hold: Hold): void;
  /** Sends everything that was submitted at the end of this turn. */
  flushSoon(): void;
  /** Sends a read. Rejects if it has no response in time. */
  query(build: (id: number) => ClientMessage): Promise<unknown>;
}
