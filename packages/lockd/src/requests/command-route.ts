import type { NodeId, ProposeResult, RaftStatus } from '@lockd/raft';
import type { TurnSchedule } from '@lockd/raft/node';
import type { Command } from '../lock-table/commands/definitions.ts';
import type { Counter, MetricsRegistry } from '../metrics/registry.ts';
import type { AppPayload, AppSender } from '../peers/app-payload.ts';
import type { Clock } from '../support/clock.ts';
import { CommandBatch, type CommandOwner, type TakenBatch, withoutStale } from './command-batch.ts';
import { GroupCommit } from './group-commit.ts';
import { GATEWAY_LIMITS } from './limits.ts';

/** What `CommandRoute` needs from the rest of the node. */
export interface RouteDependencies {
  readonly self: NodeId;
  readonly clock: Clock;
  /** How long commands wait for a leader. */
  readonly timeoutMs: number;
  /** If false, group commit is disabled (see group-commit.ts). For tests whose clock may not advance. Default true. */
  readonly hasGroupCommit?: boolean | undefined;
  /** While this returns true, the leader buffers commands instead of proposing them. */
  readonly mustWait?: (() => boolean) | undefined;
  readonly turns: Pick<TurnSchedule, 'wake'>;
  readonly driver: {
    /** `awaitedBy` is the node whose clients wait for the outcome. Undefined means this node. */
    propose(bytes: Uint8Array, start: number, ends: Uint32Array, awaitedBy: NodeId | undefined): ProposeResult;
    status(): Pick<RaftStatus, 'lastIndex' | 'commitIndex'>;
  };
  readonly peers: AppSender;
  readonly metrics: MetricsRegistry;
  /**
   * Called when commands in flight may have been lost. Sessions with pending operations must reattach and resend them.
   */
  onMayBeLost(): void;
}

interface Waiting {
  readonly batch: TakenBatch;
  readonly sinceMs: number;
  /** The node that forwarded this batch. Undefined for commands of this node's own clients. */
  readonly from: NodeId | undefined;
  readonly number: number;
}

/**
 * Routes commands to the Raft log. If this node leads, it proposes them. If another node leads, it forwards them. If
 * there is no leader, it buffers them briefly. Commands keep their order. None is sent twice, or to a second leader.
 */
export class CommandRoute {
  readonly #dependencies: RouteDependencies;
  readonly #batch = new CommandBatch();
  readonly #groupCommit = new GroupCommit();
  /** Whether the timer for `#onBatchTimer` runs. */
  #isBatchTimerSet = false;
  /** Batches that could not be sent yet, in order. Later commands queue behind them. */
  #waiting: Waiting[] = [];
  #waitingBytes = 0;
  /** Whether the timer for `#onTimeout` runs. */
  #isTimeoutSet = false;
  #isLeader = false;
  #leader: NodeId | undefined;
  #term = 0;
  /** Whether forwarding is paused because the leader has just refused forwarded commands. It may have stepped down. */
  #isRefused = false;
  #batchNumber = 0;
  readonly #proposed: Counter;
  readonly #forwarded: Counter;

  constructor(dependencies: RouteDependencies) {
    this.#dependencies = dependencies;
    const { metrics } = dependencies;
    this.#proposed = metrics.counter(
      'lockd_commands_proposed_total',
      'Commands that this node proposed as the leader.',
    );
    this.#forwarded = metrics.counter(
      'lockd_commands_forwarded_total',
      'Commands that this node forwarded to the leader.',
    );
  }

  /** Bytes of commands that are not proposed or forwarded yet. */
  get waitingBytes(): number {
    return this.#waitingBytes + this.#batch.byteLength;
  }

  /** Whether this node leads, but Raft accepts no more proposals for now. */
  get isHeldUp(): boolean {
    return this.#isLeader && this.#waiting.length > 0;
  }

  get leader(): NodeId | undefined {
    return this.#isLeader ? this.#dependencies.self : this.#leader;
  }

  /** Queues a command until `flush`, which runs at the start of the next turn. */
  add(command: Command, owner: CommandOwner | undefined, tag: number): void {
    this.#batch.add(command, owner, tag);
    // Flush at the size limit: Raft would refuse a larger batch, and it would exceed the peer frame limit.
    if (this.#batch.byteLength >= GATEWAY_LIMITS.maxBatchBytes) this.flush();
    // While group commit delays the batch, wake the main loop only once the batch is full.
    if (!this.#isBatchTimerSet || this.#batch.count >= this.#groupCommit.fullCount) this.#dependencies.turns.wake();
  }

  /** False if `flush` would do nothing. */
  get hasWork(): boolean {
    return this.#waiting.length > 0 || this.#batch.count > 0;
  }

  flush(): void {
    this.#drain();
    if (this.#batch.count > 0 && !this.#isBatching()) this.#dispatch(this.#batch.take(), undefined, 0);
  }

  /** Like `flush`, but without the group commit delay. */
  flushAll(): void {
    this.#drain();
    if (this.#batch.count > 0) this.#dispatch(this.#batch.take(), undefined, 0);
  }

  /** Whether group commit delays the current batch to collect more commands. Always false on a follower. */
  #isBatching(): boolean {
    if (this.#dependencies.hasGroupCommit === false) return false;
    if (!this.#isLeader || this.#batch.byteLength >= GATEWAY_LIMITS.maxBatchBytes) return false;
    const { clock, driver } = this.#dependencies;
    const nowMs = clock.nowMs();
    const { lastIndex, commitIndex } = driver.status();
    if (this.#groupCommit.shouldFlush(this.#batch.count, lastIndex - commitIndex, nowMs)) return false;
    this.#setBatchTimer(nowMs);
    return true;
  }

  #setBatchTimer(nowMs: number): void {
    const { deadlineMs } = this.#groupCommit;
    if (this.#isBatchTimerSet || deadlineMs === undefined) return;
    this.#isBatchTimerSet = true;
    this.#dependencies.clock.after(Math.max(1, deadlineMs - nowMs), () => this.#onBatchTimer());
  }

  /**
   * Only wakes the main loop. The timer may have been set for an earlier batch, so `flush` decides whether the current
   * batch is due.
   */
  #onBatchTimer(): void {
    this.#isBatchTimerSet = false;
    this.#dependencies.turns.wake();
  }

  /** Retries the buffered commands at the end of a turn, when Raft may accept proposals again. */
  onTurnEnd(): void {
    if (this.#waiting.length > 0) this.#drain();
  }

  onStatus(status: RaftStatus): void {
    const isLeader = status.role === 'leader';
    const isChanged = isLeader !== this.#isLeader || status.term !== this.#term || status.leader !== this.#leader;
    // If this node knew no leader before, it has sent nothing that could be lost.
    const mayHaveLost = isChanged && (this.#isLeader || this.#leader !== undefined);
    this.#isLeader = isLeader;
    this.#leader = status.leader;
    this.#term = status.term;
    if (isChanged) this.#isRefused = false;
    if (mayHaveLost) this.#dependencies.onMayBeLost();
    if (isChanged) this.#drain();
  }

  onPeerUp(): void {
    this.#drain();
  }

  onPeerDown(peer: NodeId): void {
    if (!this.#isLeader && peer === this.#leader) this.#dependencies.onMayBeLost();
  }

  /** Handles commands that another node has forwarded to this node as the leader. */
  onForward(from: NodeId, payload: Extract<AppPayload, { type: 'forward' }>): void {
    const batch: TakenBatch = { bytes: payload.bytes, ends: payload.ends, owners: [], tags: [] };
    if (this.#isLeader) this.#dispatch(batch, from, payload.batch);
    else this.#refuseForward(from, payload.batch, 'not-leader');
  }

  /**
   * Handles the leader's refusal of forwarded commands, and pauses forwarding. Sessions with pending operations are
   * asked to reattach, and do so at once. Without the pause, their commands would be forwarded and refused in a tight
   * loop until this node detects the leader change. Returns true if a pause begins.
   */
  onForwardRefused(from: NodeId): boolean {
    // Ignore a refusal from a former leader. Sessions were already notified when the leader changed.
    if (from !== this.#leader) return false;
    this.#dependencies.onMayBeLost();
    if (this.#isRefused) return false;
    this.#isRefused = true;
    this.#dependencies.clock.after(GATEWAY_LIMITS.refusedPauseMs, () => {
      this.#isRefused = false;
      this.#drain();
    });
    return true;
  }

  #dispatch(batch: TakenBatch, from: NodeId | undefined, number: number): void {
    if (this.#waiting.length === 0 && this.#send(batch, from, number)) return;
    if (this.#waitingBytes + batch.bytes.length > GATEWAY_LIMITS.maxWaitingBytes) {
      if (from !== undefined) this.#refuseForward(from, number, 'overloaded');
      else this.#dependencies.onMayBeLost();
      return;
    }
    this.#waiting.push({ batch, from, number, sinceMs: this.#dependencies.clock.nowMs() });
    this.#waitingBytes += batch.bytes.length;
    this.#setTimeout(this.#dependencies.timeoutMs);
  }

  #drain(): void {
    let done = 0;
    while (done < this.#waiting.length) {
      const { batch, from, number } = this.#waiting[done] as Waiting;
      if (!this.#send(batch, from, number)) break;
      this.#waitingBytes -= batch.bytes.length;
      done++;
    }
    if (done > 0) this.#waiting = this.#waiting.slice(done);
  }

  /** Proposes the batch or forwards it to the leader. Returns false if neither is possible now. */
  #send(batch: TakenBatch, from: NodeId | undefined, number: number): boolean {
    const live = withoutStale(batch);
    if (live === undefined) return true;
    if (this.#isLeader) {
      if (this.#dependencies.mustWait?.() === true) return false;
      const result = this.#dependencies.driver.propose(live.bytes, 0, live.ends, from);
      if (result.type === 'accepted') {
        this.#proposed.add(live.ends.length);
        return true;
      }
      if (result.reason === 'overloaded') return false;
      if (from !== undefined) this.#refuseForward(from, number, result.reason);
      // If Raft refused the proposal because this node no longer leads, keep its own clients' commands queued until
      // there is a leader.
      else if (result.reason !== 'invalid') return false;
      else this.#refuseBatch(live, 'invalid');
      return true;
    }
    if (from !== undefined) {
      this.#refuseForward(from, number, 'not-leader');
      return true;
    }
    if (this.#leader === undefined || this.#isRefused) return false;
    const isSent = this.#dependencies.peers.sendApp(this.#leader, {
      type: 'forward',
      batch: ++this.#batchNumber,
      start: 0,
      ends: live.ends,
      bytes: live.bytes,
    });
    if (isSent) this.#forwarded.add(live.ends.length);
    return isSent;
  }

  #setTimeout(delayMs: number): void {
    if (this.#isTimeoutSet) return;
    this.#isTimeoutSet = true;
    this.#dependencies.clock.after(delayMs, () => this.#onTimeout());
  }

  #onTimeout(): void {
    this.#isTimeoutSet = false;
    // On the leader, commands wait only for Raft to accept more proposals. They never time out there, because releases
    // and expiries must not be refused under load.
    const isOverdue = (waiting: Waiting): boolean =>
      !this.#isLeader && this.#dependencies.clock.nowMs() - waiting.sinceMs >= this.#dependencies.timeoutMs;
    while (this.#waiting.length > 0 && isOverdue(this.#waiting[0] as Waiting)) {
      const { batch, from, number } = this.#waiting.shift() as Waiting;
      this.#waitingBytes -= batch.bytes.length;
      if (from !== undefined) this.#refuseForward(from, number, 'not-leader');
      else this.#refuseBatch(batch, 'no-leader');
    }
    if (this.#waiting.length > 0) {
      const oldest = this.#dependencies.clock.nowMs() - (this.#waiting[0] as Waiting).sinceMs;
      const restMs = Math.max(10, this.#dependencies.timeoutMs - oldest);
      this.#setTimeout(restMs);
    }
  }

  #refuseBatch(batch: TakenBatch, reason: 'no-leader' | 'invalid'): void {
    for (let i = 0; i < batch.owners.length; i++) {
      const owner = batch.owners[i];
      if (owner?.isStale === false) owner.notProposed(batch.tags[i] as number, reason);
    }
  }

  #refuseForward(to: NodeId, batch: number, reason: string): void {
    this.#dependencies.peers.sendApp(to, { type: 'forward-refused', batch, reason });
  }
}
