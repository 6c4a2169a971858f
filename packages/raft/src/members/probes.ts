import type { NodeId } from '../core/ids.ts';
import { InvariantViolation } from '../core/invariant.ts';
import type { RaftStatus } from '../core/options.ts';
import type { CompleteDriverOptions } from '../node/driver-defaults.ts';
import type { JoinPhase, JoinProbe, Transport } from '../node/transport.ts';
import type { TurnLoop } from '../node/turn-loop.ts';
import type { CopyDetector } from './copy-detector.ts';
import { bootstrapHash } from './founding.ts';
import type { Joining } from './joining.ts';
import type { Members } from './members.ts';

/** Milliseconds between the join probes of a node whose data directory is empty or may be a copy. */
const ASK_INTERVAL_MS = 100;

export interface ProbesOptions {
  readonly options: Pick<CompleteDriverOptions, 'id' | 'initialCluster' | 'seeds' | 'found' | 'firstIndex'>;
  readonly dependencies: { readonly transport: Transport };
  readonly members: Members;
  readonly joining: Joining;
  readonly copyDetector: CopyDetector;
  readonly loop: TurnLoop;
}

/**
 * Sends and answers join probes. With these, a node whose data directory is empty or may be a copy asks its peers what
 * data they have, and whether its directory is registered.
 */
export class Probes {
  readonly #parts: ProbesOptions;
  readonly #bootstrapHash: string | undefined;
  #lastAskedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: ProbesOptions) {
    this.#parts = parts;
    this.#bootstrapHash = bootstrapHash(parts.options.initialCluster);
  }

  /** Makes the next call of `probePeers` send probes, even if the interval has not passed. */
  probeSoon(): void {
    this.#lastAskedMs = Number.NEGATIVE_INFINITY;
  }

  /**
   * Sends join probes to the other nodes, if this node is joining or may be a copy, at most once per `ASK_INTERVAL_MS`.
   */
  probePeers(nowMs: number): void {
    const { options, members, joining, copyDetector, loop } = this.#parts;
    if ((!joining.isUnderWay && !copyDetector.isOpen) || nowMs - this.#lastAskedMs < ASK_INTERVAL_MS) return;
    this.#lastAskedMs = nowMs;
    const voters = copyDetector.isOpen ? (loop.node?.possibleVoters ?? []) : [];
    // Probe the peers that have connected to this node too, because the leader may not be among the configured members.
    this.#send([...options.initialCluster, ...options.seeds, ...members.names(), ...voters], 'join-request');
    loop.wake();
  }

  /**
   * Sends the other initial members the new cluster's ID and first log index. A member that misses this message gets
   * them in the answer to its next probe.
   */
  announceBeginning(): void {
    this.#send(this.#parts.options.initialCluster, 'join-answer');
  }

  answer(to: NodeId, { identity: { instanceId }, phase }: JoinProbe): void {
    const { dependencies, members, loop } = this.#parts;
    const { registry } = members;
    const status = loop.node?.status();
    const isAdmitted = registry.instanceOf(to) === instanceId && status?.role === 'leader' && status.isReady;
    const verdict = registry.knowsAnother(to, instanceId) ? 'another-instance' : isAdmitted ? 'admitted' : 'undecided';
    const answer = this.#probe('join-answer', verdict);
    // Admit an empty directory at a committed entry, so that it can vote for every node that may lead next. A copy needs
    // the end of the log, because its original may have acknowledged that.
    const lastIndex = isAdmitted && phase === 'empty' ? status.commitIndex : answer.lastIndex;
    dependencies.transport.sendProbe(to, { ...answer, lastIndex });
  }

  #send(nodes: Iterable<NodeId>, type: JoinProbe['type']): void {
    const { options, dependencies } = this.#parts;
    for (const node of new Set(nodes))
      if (node !== options.id) dependencies.transport.sendProbe(node, this.#probe(type, 'undecided'));
  }

  #probe(type: JoinProbe['type'], verdict: JoinProbe['verdict']): JoinProbe {
    const { options, members, loop } = this.#parts;
    const identity = members.identity();
    if (identity === undefined) throw new InvariantViolation('a probe before recovery');
    const status = loop.node?.status();
    return {
      type,
      identity,
      phase: phaseOf(status, members.own?.isEmpty !== false),
      bootstrapHash: this.#bootstrapHash,
      verdict,
      lastIndex: status?.lastIndex ?? 0,
      lastTerm: loop.node?.lastTerm,
      isToldToFound: options.found,
      beginning: options.firstIndex === undefined ? undefined : this.#beginningIn(status),
    };
  }

  /** Returns the log's first index if the log has nothing but its bootstrap snapshot, and otherwise 0. */
  #beginningIn(status: RaftStatus | undefined): number {
    if (status === undefined || !hasOnlyBeginning(status) || status.lastIndex === 1) return 0;
    // Return the index only if the voters are the initial members, so that peers never adopt the first index of a
    // cluster that was recovered from a backup. Such a cluster begins with a single voter.
    const { voters, learners } = status.configuration;
    const isFounded = learners.length === 0 && bootstrapHash(voters) === this.#bootstrapHash;
    return isFounded ? status.lastIndex : 0;
  }
}

function phaseOf(status: RaftStatus | undefined, isEmpty: boolean): JoinPhase {
  if (status === undefined) return isEmpty ? 'empty' : 'used';
  // Only a log with just the bootstrap configuration is `fresh`. Any other log means that a cluster already exists.
  return status.lastIndex === 1 && hasOnlyBeginning(status) ? 'fresh' : 'used';
}

/** Whether the node has never voted and has no entry from a leader. Either would have raised its term above 1. */
function hasOnlyBeginning({ term, lastIndex, votedFor }: RaftStatus): boolean {
  return lastIndex > 0 && term <= 1 && votedFor === undefined;
}
