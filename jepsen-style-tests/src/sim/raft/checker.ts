import {
  type Configuration,
  decodeConfiguration,
  ENTRY_KIND,
  type EntryRun,
  type LogIndex,
  type Message,
  type NodeId,
  quorumVote,
  sameVoters,
  type TraceEvent,
  type TraceState,
} from '@lockd/raft';
import type { DurableLog } from '@lockd/raft/testing';
import { Violation } from '../world/violation.ts';
import { fingerprint } from './list-machine.ts';

/** What the checker knows of one node. `directory` numbers its data directories and `process` its processes. */
interface Watched {
  readonly name: NodeId;
  durable: DurableLog;
  directory: number;
  process: number;
  /** The state after the last event of the running process. `undefined` before its first event. */
  state: TraceState | undefined;
  /** Terms of the log in memory, by index. 0 if the log does not have the entry. */
  terms: number[];
  /** The term of each entry that the node has acknowledged to a leader with its current data directory, by index. */
  acknowledged: number[];
  /**
   * The entries that the node acknowledged before a fault destroyed its data, with one array for each lost data
   * directory. The checker keeps them because a leader may still count them toward a commit.
   */
  lost: readonly (readonly number[])[];
  /** The latest term, and the vote in it, that the node has sent to others. Both must survive a restart. */
  promisedTerm: number;
  promisedVote: NodeId | undefined;
  /**
   * Whether a fault has corrupted the data directory. The node may refuse to start, but must not silently lose data.
   */
  isSpoilt: boolean;
  /**
   * After its data directory was rolled back to an older copy, the node must not vote or campaign until it has all
   * committed entries up to this index. 0 if there was no rollback, or if some peer could not detect it.
   */
  owesUpTo: number;
}

interface CommittedEntry {
  readonly term: number;
  /** The term of the leader that committed the entry first. */
  readonly inTerm: number;
}

const TERMS_MAX = 65_536;

/**
 * Checks Raft's safety properties (figure 3 of the paper), and invariants of this implementation, after every event. It
 * uses the nodes' traces, the data on their disks, and the entries that their state machines receive.
 */
export class RaftChecker {
  readonly #nodes = new Map<string, Watched>();
  readonly #leaders = new Map<number, string>();
  readonly #votes = new Map<string, NodeId>();
  /** For each index and term: a fingerprint of the entry, and the term of the entry before it. */
  readonly #entries = new Map<number, { readonly print: number; readonly previousTerm: number }>();
  readonly #committed: (CommittedEntry | undefined)[] = [];
  readonly #chains: number[] = [];
  /** The index of the first entry that state machines apply. 0 until any node has applied an entry. */
  #firstIndex = 0;
  /** Committed configurations that some node has applied, by index. */
  readonly #configurations: { readonly index: number; readonly configuration: Configuration }[] = [];

  readonly #storedConfigurations = new Map<
    number,
    { readonly index: number; readonly term: number; readonly configuration: Configuration }
  >();

  /** The index of the last entry that is known to be committed. */
  get committedIndex(): number {
    return Math.max(0, this.#committed.length - 1);
  }

  committedTerm(index: number): number | undefined {
    return this.#committed[index]?.term;
  }

  /** The fingerprint of all entries up to `index`, in order. */
  chainAt(index: number): number | undefined {
    return index === 0 ? 0 : this.#chains[index];
  }

  get configuration(): Configuration | undefined {
    return this.#configurations.at(-1)?.configuration;
  }

  /**
   * Returns every membership configuration that some node may be using:
   * - the latest one that any node has applied,
   * - the one before it, if the voters differ: a restarted node falls back to it until it knows that the latest one is
   *   committed,
   * - newer ones that are stored on any disk but not yet applied.
   */
  possibleConfigurations(): readonly Configuration[] {
    const last = this.#configurations.at(-1);
    const previous = this.#configurations.at(-2);
    const isConfirmed =
      last === undefined || previous === undefined || sameVoters(last.configuration, previous.configuration);
    const open = [...this.#storedConfigurations.values()].filter(({ index, term }) => {
      if (last !== undefined && index <= last.index) return false;
      const committed = this.#committed[index];
      return committed === undefined || committed.term === term;
    });
    return [...(isConfirmed ? [] : [previous]), ...(last === undefined ? [] : [last]), ...open].map(
      ({ configuration }) => configuration,
    );
  }

  /**
   * Whether any node has ever led. Until then nothing has been acknowledged, and the bootstrap may need every initial
   * member.
   */
  get hasLed(): boolean {
    return this.#leaders.size > 0;
  }

  /** Records the bootstrap entry at index 1, which is the same on all initial members and counts as committed. */
  founded(): void {
    this.#committed[1] = { term: 1, inTerm: 1 };
  }

  /** Records that the node has a new data directory. */
  newDirectory(name: NodeId, durable: DurableLog): void {
    const known = this.#nodes.get(name);
    this.#nodes.set(name, {
      name,
      durable,
      directory: (known?.directory ?? 0) + 1,
      process: known?.process ?? 0,
      state: undefined,
      terms: [],
      acknowledged: [],
      lost: known === undefined ? [] : [...known.lost, known.acknowledged],
      promisedTerm: 0,
      promisedVote: undefined,
      isSpoilt: false,
      owesUpTo: 0,
    });
  }

  spoilt(name: string): void {
    this.#node(name).isSpoilt = true;
  }

  /** Records that an older copy has replaced the node's directory. */
  rolledBack(name: NodeId): void {
    this.newDirectory(name, this.#node(name).durable);
    const node = this.#node(name);
    node.isSpoilt = true;
    node.owesUpTo = this.committedIndex;
  }

  /** Whether the node still lacks entries that were committed when an older copy replaced its directory. */
  lacksCommitted(name: NodeId): boolean {
    return !this.hasAll(name, this.#node(name).owesUpTo);
  }

  newProcess(name: string): void {
    const node = this.#node(name);
    node.process += 1;
    node.state = undefined;
  }

  /** Checks the log matching property for entries that have become durable on a node's disk. */
  durableRun(name: string, run: EntryRun, termBefore: number): void {
    let previousTerm = termBefore;
    for (let index: number = run.firstIndex; index <= run.lastIndex; index += 1) {
      const entry = run.entry(index as LogIndex);
      const print = fingerprint(entry);
      const key = index * TERMS_MAX + run.term;
      const known = this.#entries.get(key);
      if (known === undefined) {
        this.#entries.set(key, { print, previousTerm });
        const configuration =
          entry[0] === ENTRY_KIND.configuration ? decodeConfiguration(entry.subarray(1)) : undefined;
        if (configuration !== undefined) this.#storedConfigurations.set(key, { index, term: run.term, configuration });
      } else if (known.print !== print || known.previousTerm !== previousTerm)
        throw new Violation(
          'log matching',
          `${name} stores another entry ${index} of term ${run.term}, or another one before it`,
        );
      previousTerm = run.term;
    }
  }

  /** Checks every event of every node as soon as it happens. */
  observe(event: TraceEvent): void {
    const { state } = event;
    const node = this.#node(state.node);
    // A node may also restart Raft within the same process, after its disk was full. Treat that as a new process.
    if (event.type === 'start') this.newProcess(node.name);
    this.#monotonic(node, state);
    switch (event.type) {
      case 'start':
        this.#started(node, state);
        break;
      case 'role':
        if (state.role === 'leader') this.#becameLeader(node, state);
        this.#configured(state);
        break;
      case 'append':
        this.#truncated(node, event.from, state);
        node.terms.length = Math.min(node.terms.length, event.from);
        while (node.terms.length < event.from) node.terms.push(0);
        while (node.terms.length <= state.lastIndex) node.terms.push(event.entryTerm);
        break;
      case 'commit':
        this.#advancedCommit(node, node.state?.commitIndex ?? 0, state);
        break;
      case 'snapshot':
        node.terms = [];
        break;
      case 'configuration':
        this.#configured(state);
        break;
      case 'send':
        this.#sent(node, event, state);
        break;
      case 'receive':
      case 'durable':
        break;
    }
    node.state = state;
  }

  /** Checks an entry that a state machine receives. */
  applied(name: string, lastApplied: number, index: number, term: number, entry: Uint8Array, chain: number): void {
    if (lastApplied === 0 && this.#firstIndex === 0) this.#firstIndex = index;
    if (index !== (lastApplied === 0 ? this.#firstIndex : lastApplied + 1))
      throw new Violation('state machine safety', `${name} applies entry ${index} after ${lastApplied}`);
    const known = this.#chains[index];
    if (known === undefined) {
      if (this.#committed[index]?.term !== term)
        throw new Violation(
          'state machine safety',
          `${name} applies entry ${index} of term ${term}, which was never committed`,
        );
      this.#chains[index] = chain;
      if (entry[0] === ENTRY_KIND.configuration) {
        const configuration = decodeConfiguration(entry.subarray(1));
        if (configuration === undefined) throw new Violation('configurations', `entry ${index} does not decode`);
        this.#configurations.push({ index, configuration });
      }
    } else if (known !== chain) {
      throw new Violation(
        'state machine safety',
        `${name} applied another entry at ${index}, or another one before it`,
      );
    }
  }

  /**
   * Checks that a restored snapshot matches the committed log. `chain` is the snapshot's hash of all entries up to
   * `index`.
   */
  restored(name: string, index: number, chain: number | undefined): void {
    if (chain === undefined || this.chainAt(index) !== chain)
      throw new Violation('state machine safety', `${name} restored a snapshot at ${index} that matches no log`);
  }

  /** Checks a node's report that its data directory is damaged. That is allowed only if a fault has corrupted it. */
  refused(name: string, reason: string): void {
    if (!this.#node(name).isSpoilt) throw new Violation('durability', `${name} finds its directory damaged: ${reason}`);
  }

  /** Whether the node's log has every committed entry up to `index`. */
  hasAll(name: string, index: number): boolean {
    const { durable } = this.#node(name);
    for (let at = 1; at <= index; at += 1) {
      const entry = this.#committed[at];
      if (entry !== undefined && !durable.hasCommitted(at, entry.term)) return false;
    }
    return true;
  }

  #node(name: string): Watched {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new Error(`nobody watches ${name}`);
    return node;
  }

  #monotonic(node: Watched, state: TraceState): void {
    const before = node.state;
    if (before === undefined) return;
    if (state.term < before.term)
      throw new Violation('monotonic terms', `${node.name} went from term ${before.term} back to ${state.term}`);
    if (state.commitIndex < before.commitIndex)
      throw new Violation(
        'monotonic commit',
        `${node.name} went from commit index ${before.commitIndex} back to ${state.commitIndex}`,
      );
    if (state.lastIndex < state.commitIndex)
      throw new Violation(
        'committed entries stay',
        `${node.name} has a log up to ${state.lastIndex}, and committed up to ${state.commitIndex}`,
      );
    if (state.appliedIndex < before.appliedIndex)
      throw new Violation(
        'monotonic apply',
        `${node.name} went from applied index ${before.appliedIndex} back to ${state.appliedIndex}`,
      );
    if (state.term === before.term && before.votedFor !== undefined && state.votedFor !== before.votedFor)
      throw new Violation(
        'one vote a term',
        `${node.name} took back its vote for ${before.votedFor} in term ${state.term}`,
      );
  }

  /** A leader never removes its own entries, so no node drops an entry of the current term (§5.3). */
  #truncated(node: Watched, from: number, state: TraceState): void {
    for (let index = from; index < node.terms.length; index += 1) {
      if (node.terms[index] === state.term)
        throw new Violation(
          'leader append-only',
          `${node.name} drops entry ${index} of term ${state.term}, in which it is`,
        );
    }
  }

  /** Checks that the directory still has the node's votes and acknowledged entries. */
  #started(node: Watched, state: TraceState): void {
    const { durable, name } = node;
    if (state.appliedIndex > 0 && state.term <= 1) this.#begun(name, state);
    if (state.term < node.promisedTerm)
      throw new Violation(
        'durability',
        `${name} came back in term ${state.term}, having spoken in term ${node.promisedTerm}`,
      );
    if (state.term === node.promisedTerm && node.promisedVote !== undefined && state.votedFor !== node.promisedVote)
      throw new Violation(
        'durability',
        `${name} came back without its vote for ${node.promisedVote} in term ${state.term}`,
      );
    for (const [index, term] of node.acknowledged.entries()) {
      if (
        term !== undefined &&
        term !== 0 &&
        this.#committed[index]?.term === term &&
        !durable.hasCommitted(index, term)
      )
        throw new Violation(
          'durability',
          `${name} came back without entry ${index} of term ${term}, which it had acknowledged`,
        );
    }
    node.terms = [];
    for (let index = 0; index <= state.lastIndex; index += 1) node.terms.push(durable.termAt(index) ?? 0);
    this.#advancedCommit(node, 0, { ...state, role: 'follower' });
  }

  /**
   * Checks that all nodes of a new cluster agree on the index at which the log begins, which is that of the initial
   * snapshot.
   */
  #begun(name: string, { appliedIndex: index, configuration }: TraceState): void {
    const [first] = this.#configurations;
    if (first === undefined) this.#configurations.push({ index, configuration });
    else if (first.index !== index)
      throw new Violation('one beginning', `the log of ${name} begins at ${index}, and another one at ${first.index}`);
  }

  #becameLeader(node: Watched, state: TraceState): void {
    const { term } = state;
    const self = `${node.name}, start ${node.process}`;
    const other = this.#leaders.get(term);
    if (other !== undefined && other !== self)
      throw new Violation('election safety', `${other} and ${self} lead in term ${term}`);
    this.#leaders.set(term, self);
    for (let index = 1; index < this.#committed.length; index += 1) {
      const entry = this.#committed[index];
      if (entry === undefined || entry.inTerm >= term || this.#has(node, index, entry.term)) continue;
      throw new Violation(
        'leader completeness',
        `${node.name} leads term ${term} without entry ${index} of term ${entry.term}, committed in term ${entry.inTerm}`,
      );
    }
  }

  /** Whether the node has the entry in its log, or in the part that a snapshot replaced. */
  #has(node: Watched, index: number, term: number): boolean {
    const own = node.terms[index];
    if (own === undefined) return index <= node.durable.snapshotIndex && node.terms.length === 0;
    return own === term || (own === 0 && index <= node.durable.snapshotIndex);
  }

  #advancedCommit(node: Watched, from: number, state: TraceState): void {
    const lastTerm = node.terms[state.commitIndex] ?? 0;
    if (state.role === 'leader' && lastTerm !== 0 && lastTerm !== state.term)
      throw new Violation(
        'commit',
        `${node.name} commits entry ${state.commitIndex} of term ${lastTerm} by counting, as leader of term ${state.term} (figure 8)`,
      );
    for (let index = from + 1; index <= state.commitIndex; index += 1) {
      const term = node.terms[index];
      const known = this.#committed[index];
      if (term === undefined || term === 0) continue;
      if (known !== undefined) {
        if (known.term !== term)
          throw new Violation(
            'committed entries stay',
            `${node.name} committed entry ${index} of term ${term}, but it was committed with term ${known.term}`,
          );
      } else if (state.role !== 'leader') {
        throw new Violation(
          'commit',
          `${node.name} takes entry ${index} of term ${term} for committed, and no leader has committed it`,
        );
      } else {
        this.#committed[index] = { term, inTerm: state.term };
        this.#onQuorum(node, state.configuration, index, term);
      }
    }
  }

  /** Checks that a quorum has the entry on disk. The quorum is that of the leader's configuration. */
  #onQuorum(node: Watched, configuration: Configuration, index: number, term: number): void {
    const result = quorumVote(configuration, (name) => {
      const member = this.#nodes.get(name);
      return (
        member !== undefined &&
        (member.durable.hasCommitted(index, term) || member.lost.some((acknowledged) => acknowledged[index] === term))
      );
    });
    if (result !== 'won')
      throw new Violation(
        'durable commit',
        `${node.name} committed entry ${index} of term ${term}, which no quorum has on disk`,
      );
  }

  #configured(state: TraceState): void {
    // Until the first configuration entry is applied, the bootstrap configuration is in force.
    const expected = this.#configurations.findLast(({ index }) => index <= state.appliedIndex)?.configuration;
    if (expected === undefined || state.appliedIndex === 0) return;
    const isSame = JSON.stringify(expected) === JSON.stringify(state.configuration);
    if (!isSame)
      throw new Violation(
        'configurations',
        `${state.node} works with ${JSON.stringify(state.configuration)} at index ${state.appliedIndex}, not with ${JSON.stringify(expected)}`,
      );
  }

  /** Checks that a vote or an acknowledgement is sent only after the data behind it is on disk. */
  #sent(node: Watched, event: Extract<TraceEvent, { type: 'send' }>, state: TraceState): void {
    const { message } = event;
    const { durable, name } = node;
    if (node.owesUpTo > 0 && isOfElection(message)) {
      if (this.lacksCommitted(name))
        throw new Violation(
          'rolled-back directories',
          `${name}, whose directory was rolled back, participates in an election of term ${message.term} without all that was committed: ${message.type} to ${message.to}`,
        );
      node.owesUpTo = 0;
    }
    if (message.type === 'vote-response' && message.granted && !message.preVote)
      this.#voted(node, message.term, message.to);
    else if (message.type === 'vote-request' && !message.preVote) {
      this.#voted(node, message.term, name);
      if (durable.lastIndex < message.lastLogIndex)
        throw new Violation(
          'durable promises',
          `${name} campaigns with a log up to ${message.lastLogIndex}, of which ${durable.lastIndex} is durable`,
        );
    } else if (message.type === 'append-response' && message.success) {
      // A node must not acknowledge entries for a term that it has left, because a newer leader may have overwritten
      // them.
      if (message.term !== state.term)
        throw new Violation(
          'durable promises',
          `${name} acknowledges up to ${message.matchIndex} for term ${message.term}, being in term ${state.term}`,
        );
      for (let index: number = message.matchIndex; index > 0; index -= 1) {
        const term = node.terms[index] ?? 0;
        if (term === 0 || node.acknowledged[index] === term) break;
        if (durable.termAt(index) !== term && index > durable.snapshotIndex)
          throw new Violation(
            'durable promises',
            `${name} acknowledges entry ${index} of term ${term}, which is not on its disk`,
          );
        while (node.acknowledged.length < index) node.acknowledged.push(0);
        node.acknowledged[index] = term;
      }
      this.#promise(node, state.term);
    }
  }

  #voted(node: Watched, term: number, candidate: NodeId): void {
    const key = `${node.name} ${node.directory} ${term}`;
    const other = this.#votes.get(key);
    if (other !== undefined && other !== candidate)
      throw new Violation('one vote a term', `${node.name} voted for ${other} and for ${candidate} in term ${term}`);
    this.#votes.set(key, candidate);
    const { hardState } = node.durable;
    const isDurable =
      hardState !== undefined &&
      (hardState.term > term || (hardState.term === term && hardState.votedFor === candidate));
    if (!isDurable)
      throw new Violation(
        'durable promises',
        `${node.name} votes for ${candidate} in term ${term}, which is not on its disk`,
      );
    this.#promise(node, term);
    node.promisedVote = candidate;
  }

  #promise(node: Watched, term: number): void {
    if (term <= node.promisedTerm) return;
    node.promisedTerm = term;
    node.promisedVote = undefined;
  }
}

/** Whether the message can help to elect a leader. */
function isOfElection(message: Message): boolean {
  if (message.type === 'vote-response') return message.granted && !message.preVote;
  return message.type === 'vote-request' && !message.preVote;
}
