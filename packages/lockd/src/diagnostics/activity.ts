import type { EndReason } from '@lockd/client/protocol';
import type { RaftStatus } from '@lockd/raft';
import type { LockTable } from '../lock-table/lock-table.ts';
import type { LockRequest } from '../lock-table/state/lock-request.ts';
import type { Force, LockObserver } from '../lock-table/state/sink.ts';
import type { PollCounts } from '../peers/health-report.ts';
import type { Clock } from '../support/clock.ts';
import { EntryTimes } from '../support/entry-times.ts';
import type { Logger } from '../support/log.ts';
import { History } from './history.ts';
import type { HistoryStore } from './history-lines.ts';
import { HotNames } from './hot-names.ts';
import { LeftSpreads } from './left-spreads.ts';
import { PollDetector } from './redis-traffic.ts';

/** A node counts as caught up with the leader if a linearizable read takes no longer than this. */
const MAX_LAG_MS = 500;

export interface ActivityDependencies {
  readonly clock: Clock;
  readonly log: Logger;
  readonly table: LockTable;
  readonly electionTimeoutMs: number;
  readonly store: HistoryStore | undefined;
  readonly peerPolls: () => readonly PollCounts[];
}

interface Reads {
  add(read: { answer(): void; fail(): void }): void;
}

/**
 * Observes the lock table for `lockd top` and `lockd history`. Events count only while this node is live, which means
 * that it applies entries as they commit. Entries that it replays or catches up on happened at unknown times.
 */
export class Activity implements LockObserver {
  readonly times: EntryTimes = new EntryTimes();
  readonly hotNames: HotNames;
  readonly history: History;
  readonly leftSpreads: LeftSpreads;
  readonly polls: PollDetector = new PollDetector();
  readonly #clock: Clock;
  readonly #table: LockTable;
  readonly #electionTimeoutMs: number;
  #status: RaftStatus | undefined;
  #lastTurnMs = 0;
  #isProbing = false;

  constructor({ clock, log, table, electionTimeoutMs, store, peerPolls }: ActivityDependencies) {
    this.#clock = clock;
    this.#table = table;
    this.#electionTimeoutMs = electionTimeoutMs;
    this.hotNames = new HotNames(clock, this.times, table, peerPolls);
    this.history = new History({ clock, log, table, store, times: this.times });
    this.leftSpreads = new LeftSpreads(clock);
  }

  /** Call this before a batch of log entries is applied. */
  onApply(firstIndex: number, lastIndex: number, nowMs: number): void {
    this.#checkForPause(nowMs);
    this.times.onApply(firstIndex, lastIndex, nowMs);
    this.hotNames.advance(nowMs);
  }

  /** Call this after a snapshot has replaced the lock table. */
  onReplaced(): void {
    this.times.onReplaced(this.#table.index, this.#clock.nowMs());
    this.history.interrupt();
  }

  onStatus(status: RaftStatus): void {
    const before = this.#status;
    this.#status = status;
    if (status.term !== before?.term || status.leader !== before.leader) this.times.isLive = false;
    if (status.role === 'leader' && status.isReady) this.#caughtUp();
  }

  #caughtUp(): void {
    this.times.isLive = true;
    this.times.hasCaughtUp = true;
  }

  /** Call this at the end of each turn. */
  tick(reads: Reads, isDiskFull: boolean, nowMs: number): void {
    this.#checkForPause(nowMs);
    if (!this.times.isLive && !this.#isProbing && this.#status?.leader !== undefined) this.#probe(reads, nowMs);
    // A partitioned node detects the partition within two election timeouts, so it may have missed events of that
    // period.
    this.history.tick(nowMs, this.#isAlone ? 0 : 2 * this.#electionTimeoutMs, isDiskFull);
  }

  /** Whether this node is the only voter, so that nothing commits without it. */
  get #isAlone(): boolean {
    return this.#status?.role === 'leader' && this.#status.configuration.voters.length === 1;
  }

  /**
   * Marks this node as not caught up if its main loop has not run for a long time. Heartbeats keep the loop running, so
   * the process was paused, and the cluster may have committed entries meanwhile.
   */
  #checkForPause(nowMs: number): void {
    if (nowMs - this.#lastTurnMs > Math.max(1000, this.#electionTimeoutMs) && !this.#isAlone) this.times.isLive = false;
    this.#lastTurnMs = nowMs;
  }

  /**
   * Tests with a linearizable read whether this node has caught up. The read completes when the node has applied
   * everything that was committed before it began.
   */
  #probe(reads: Reads, startMs: number): void {
    this.#isProbing = true;
    reads.add({
      answer: () => {
        this.#isProbing = false;
        const maxLagMs = Math.max(MAX_LAG_MS, this.#electionTimeoutMs / 2);
        if (this.#clock.nowMs() - startMs <= maxLagMs && this.#status?.leader !== undefined) this.#caughtUp();
      },
      fail: () => {
        this.#isProbing = false;
      },
    });
  }

  holdBegan(request: LockRequest): void {
    this.history.holdBegan(request);
    if (this.times.isLive) this.hotNames.granted(request);
  }

  holdEnded(request: LockRequest, reason: EndReason | undefined, isUnclean: boolean, force?: Force): void {
    if (!this.times.isLive) return this.history.interrupt();
    this.history.holdEnded(request, reason, isUnclean, force);
    this.leftSpreads.holdEnded(request);
  }

  waitEnded(request: LockRequest): void {
    if (this.times.isLive) this.hotNames.waited(request);
  }

  foundBusy(name: string): void {
    if (this.times.isLive) this.hotNames.foundBusy(name);
  }

  /** Call this when a Redis read has found the name taken. `reader` is the client's identity. */
  foundTaken(name: string, reader: readonly string[]): void {
    if (this.polls.isPoll(this.#table.holdsOf(name, 1)[0]?.session, reader)) this.hotNames.polled(name);
  }
}
