/** The states of single members, and the steps between them. Each step runs once on the real core, and is then cached. */
import { hash } from 'node:crypto';
import type { ConfigurationChange } from '../../../src/core/configuration.ts';
import { logIndex, type NodeId, nodeId, type ReadRound } from '../../../src/core/ids.ts';
import { configurationOf } from '../../../src/core/membership.ts';
import type { Message } from '../../../src/core/message.ts';
import type { RaftStatus } from '../../../src/core/options.ts';
import { DEFAULT_RAFT_OPTIONS } from '../../../src/testing/core-cluster.ts';
import {
  bootstrappedDisk,
  type CoreMember,
  type StoredEntry,
  type StoredSnapshot,
} from '../../../src/testing/core-member.ts';
import { canonical, entriesOf, entryText, fingerprintOf, TransparentMember } from './transparent-core.ts';

/** Each member's name is one letter, so a string is a set of members. */
export interface Members {
  readonly voters: string;
  readonly learners?: string;
  /** The writes, or applies, of these members are steps of their own. Those of the others complete at once. */
  readonly slowDisks?: string;
  readonly slowApplies?: string;
}

export type Action =
  | 'timeout'
  | 'pre-vote'
  | 'propose'
  | 'read'
  | 'compact'
  | 'crash'
  | 'lose-disk'
  | 'write-overdue'
  | 'write'
  | 'apply'
  | `${ConfigurationChange['type']} ${string}`;

/** A distinct message. A set of them is the sum of their bits. */
export interface Packet {
  readonly bit: bigint;
  readonly message: Message;
  readonly snapshot: StoredSnapshot | undefined;
}

export type Event = Action | Packet;

export interface MemberState {
  readonly number: number;
  readonly status: RaftStatus;
  /** The entries from index 1 on, also the compacted ones: in memory, and on the disk. */
  readonly log: readonly string[];
  readonly disk: readonly string[];
  /** The match index that a leader has for each member, in the order of `MemberGraph.names`. */
  readonly matches: readonly number[];
  /** The write and the apply that can complete. */
  readonly pending: readonly Action[];
  /** A node cannot be copied, so these events are replayed to build one in this state. */
  readonly events: readonly Event[];
  readonly steps: Map<Event, Step>;
}

export interface Step {
  readonly to: MemberState;
  readonly sent: bigint;
  readonly requestedRound: ReadRound | undefined;
  readonly confirmedReads: CoreMember['reads'];
  /** What the step did wrong, as far as one member shows it. */
  readonly fault: string | undefined;
}

/** The clock stands still. */
const NOW_MS = 0;
const OPTIONS = { ...DEFAULT_RAFT_OPTIONS, maxInflightMessages: 1000, random: () => 0 };

export class MemberGraph {
  readonly names: readonly NodeId[];
  readonly #members: Members;
  readonly #states = new Map<string, MemberState>();
  readonly #packets = new Map<string, Packet>();
  readonly #inboxes: Packet[][];

  constructor(members: Members) {
    this.#members = members;
    this.names = idsOf(members.voters + (members.learners ?? ''));
    this.#inboxes = this.names.map(() => []);
  }

  initialStates(): MemberState[] {
    return this.names.map((id) => this.#stateOf(this.#replay(id, []), []));
  }

  /** Every message that any step so far has sent to the member at this position of `names`. */
  inboxOf(position: number): readonly Packet[] {
    return this.#inboxes[position] ?? [];
  }

  step(from: MemberState, event: Event): Step {
    let step = from.steps.get(event);
    if (step === undefined) {
      step = this.#run(from, event);
      from.steps.set(event, step);
    }
    return step;
  }

  #run(from: MemberState, event: Event): Step {
    const member = this.#replay(from.status.id, from.events);
    let sent = 0n;
    let fault: string | undefined;
    try {
      const requestedRound = this.#perform(member, event);
      const confirmedReads = this.#settle(member, (message, snapshot) => {
        fault ??= brokenPromise(member, message);
        sent |= this.#packetOf(message, snapshot).bit;
      });
      const to = this.#stateOf(member, [...from.events, event]);
      if (member.forgotten !== undefined) fault ??= 'a member reports that it has lost entries';
      if (to.log[to.status.stableIndex - 1] !== to.disk[to.status.stableIndex - 1])
        fault ??= 'an entry counts as durable, and is not on the disk';
      return { to, sent, requestedRound, confirmedReads, fault };
    } catch (error) {
      return {
        to: from,
        sent,
        requestedRound: undefined,
        confirmedReads: [],
        fault: `the core throws ${String(error)}`,
      };
    }
  }

  #replay(id: NodeId, events: readonly Event[]): CoreMember {
    const member = new TransparentMember({ ...OPTIONS, id }, this.#newDisk(), NOW_MS);
    this.#settle(member);
    for (const event of events) {
      this.#perform(member, event);
      this.#settle(member);
    }
    return member;
  }

  #newDisk(): CoreMember['disk'] {
    return bootstrappedDisk(configurationOf(idsOf(this.#members.voters), idsOf(this.#members.learners ?? '')));
  }

  /** Returns the round of a read that the event has requested. */
  #perform(member: CoreMember, event: Event): ReadRound | undefined {
    const { id, node, write } = member;
    if (typeof event !== 'string') {
      if (!node.isInstalling) member.receivedSnapshot = event.snapshot;
      member.step({ type: 'receive', message: event.message }, NOW_MS);
    } else if (event === 'read') {
      const result = node.requestRead(NOW_MS);
      return result.type === 'round' ? result.round : undefined;
    } else if (event === 'timeout') {
      // Campaign as for a transfer. That skips the pre-vote and the wait for a silent leader, which only prevent steps.
      member.step({ type: 'abdicate' }, NOW_MS);
      const { term } = node.status();
      member.step({ type: 'receive', message: { type: 'timeout-now', from: nodeId('timer'), to: id, term } }, NOW_MS);
    } else if (event === 'crash' || event === 'lose-disk') {
      member.crash();
      if (event === 'lose-disk') Object.assign(member.disk, this.#newDisk());
      member.start(NOW_MS);
    } else if (event === 'write-overdue') {
      if (write !== undefined) member.step({ type: 'write-overdue', write: write.write }, NOW_MS);
    } else if (event === 'pre-vote') member.step({ type: 'campaign' }, NOW_MS);
    else if (event === 'propose') member.propose([id], NOW_MS);
    else if (event === 'compact') member.createSnapshot(NOW_MS);
    else if (event === 'write') completeWrite(member);
    else if (event === 'apply') member.completeApply(NOW_MS);
    else {
      const [type, names] = event.split(' ') as [ConfigurationChange['type'], string];
      const changes = idsOf(names).map((name) => ({ type, node: name }));
      node.proposeConfiguration(changes, NOW_MS);
    }
    return undefined;
  }

  /** Does the member's pending work, except what is slow. Returns the reads that it has confirmed. */
  #settle(member: CoreMember, send?: (message: Message, snapshot?: StoredSnapshot) => void): CoreMember['reads'] {
    const { id, node } = member;
    const { slowDisks = '', slowApplies = '' } = this.#members;
    do {
      for (const { to } of member.snapshotsToSend.splice(0)) {
        const { snapshot } = member.disk;
        const { metadata } = snapshot;
        send?.({ type: 'snapshot-request', from: id, to, term: node.status().term, metadata }, snapshot);
        member.step({ type: 'snapshot-sent', peer: to, index: metadata.index, ok: true }, NOW_MS);
      }
      for (const message of member.outbox.splice(0)) send?.(message);
    } while (
      member.pull() ||
      (!slowDisks.includes(id) && completeWrite(member)) ||
      (!slowApplies.includes(id) && member.completeApply(NOW_MS))
    );
    if (!node.isInstalling) member.receivedSnapshot = undefined;
    return member.reads.splice(0);
  }

  #packetOf(message: Message, snapshot: StoredSnapshot | undefined): Packet {
    const key = canonical(message);
    let packet = this.#packets.get(key);
    if (packet === undefined) {
      packet = { bit: 1n << BigInt(this.#packets.size), message, snapshot };
      this.#packets.set(key, packet);
      this.#inboxes[this.names.indexOf(message.to)]?.push(packet);
    }
    return packet;
  }

  #stateOf(member: CoreMember, events: readonly Event[]): MemberState {
    const key = hash('sha1', fingerprintOf(member));
    const known = this.#states.get(key);
    if (known !== undefined) return known;
    const { node, disk } = member;
    const status = node.status();
    const compacted = (member.receivedSnapshot ?? disk.snapshot).state.slice(0, node.baseIndex);
    const pending: Action[] = [];
    if (member.write !== undefined || member.install !== undefined) pending.push('write');
    if (member.toApply.length > 0) pending.push('apply');
    const state: MemberState = {
      number: this.#states.size,
      status,
      log: [...textsOf(compacted), ...entriesOf(node.entriesBetween(logIndex(node.baseIndex + 1), status.lastIndex))],
      disk: textsOf([...disk.snapshot.state.slice(0, disk.baseIndex), ...disk.entries]),
      matches: this.names.map((name) => node.progressOf(name)?.matchIndex ?? 0),
      pending,
      events,
      steps: new Map(),
    };
    this.#states.set(key, state);
    return state;
  }
}

function idsOf(names: string): NodeId[] {
  return Array.from(names, nodeId);
}

function textsOf(entries: readonly StoredEntry[]): string[] {
  return entries.map(({ term, bytes }, position) => entryText(position + 1, term, bytes));
}

function completeWrite(member: CoreMember): boolean {
  return member.completeWrite(NOW_MS) || member.completeInstall(NOW_MS);
}

/** A vote or an acknowledgement may be sent only if the disk has what it promises. */
function brokenPromise(member: CoreMember, message: Message): string | undefined {
  if (message.type === 'append-response' && message.success && member.durableEntry(message.matchIndex) === undefined)
    return 'an entry is acknowledged before it is durable';
  const isVote = message.type === 'vote-request' || (message.type === 'vote-response' && message.granted);
  if (!isVote || message.preVote) return undefined;
  const { term, votedFor } = member.disk.hardState;
  const candidate = message.type === 'vote-request' ? message.from : message.to;
  const isBinding = term > message.term || (term === message.term && votedFor === candidate);
  return isBinding ? undefined : 'a vote is sent before it is durable';
}
