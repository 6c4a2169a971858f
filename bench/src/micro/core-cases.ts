import {
  configurationOf,
  ENTRY_KIND,
  type EntryRun,
  type LogIndex,
  type Message,
  type NodeId,
  nodeId,
  RaftNode,
  runOf,
  term,
  ZERO_INDEX,
  ZERO_TERM,
} from '@lockd/raft';
import { DEFAULT_RAFT_OPTIONS, seededRandom } from '@lockd/raft/testing';
import type { MicroCase } from './harness.ts';

const ENTRY_BYTES = 64;
/** The Raft log is compacted after this many batches of entries. Otherwise its growth would distort a long run. */
const COMPACT_EVERY_TURNS = 500;

/**
 * Returns micro-benchmarks of three Raft nodes without I/O: propose, replicate, persist, commit and apply. The measured
 * time is that of the leader and both followers together.
 */
export function coreCases(): readonly MicroCase[] {
  return [1, 64].map((entriesPerTurn) => ({
    name: `raft core: replicate and commit on 3 nodes, ${entriesPerTurn} ${entriesPerTurn === 1 ? 'entry' : 'entries'} a turn, per entry`,
    prepare() {
      const group = new CoreGroup();
      group.elect();
      let turns = 0;
      return {
        run(operations) {
          let done = 0;
          for (; done < operations; done += entriesPerTurn) {
            group.commit(entriesPerTurn);
            if (++turns % COMPACT_EVERY_TURNS === 0) group.compact();
          }
          return done;
        },
      };
    },
  }));
}

class CoreGroup {
  readonly #nodes: ReadonlyMap<NodeId, RaftNode>;
  readonly #leader: RaftNode;
  #nowMs = 0;

  constructor() {
    const ids = ['n1', 'n2', 'n3'].map(nodeId);
    const configuration = configurationOf(ids);
    this.#nodes = new Map(
      ids.map((id, index) => [
        id,
        new RaftNode(
          { ...DEFAULT_RAFT_OPTIONS, id, random: seededRandom(index + 1) },
          {
            hardState: { term: ZERO_TERM, votedFor: undefined, commitIndex: ZERO_INDEX },
            runs: [],
            snapshotIndex: ZERO_INDEX,
            snapshotTerm: ZERO_TERM,
            configuration,
            appliedIndex: ZERO_INDEX,
          },
          0,
        ),
      ]),
    );
    this.#leader = this.#nodes.get(nodeId('n1')) as RaftNode;
  }

  elect(): void {
    this.#nowMs += 10_000;
    this.#leader.step({ type: 'campaign' }, this.#nowMs);
    this.#pump();
    if (!this.#leader.status().isReady) throw new Error('raft core: no leader');
  }

  /** Proposes `count` entries and runs the nodes until idle. Throws unless the leader has applied all the entries. */
  commit(count: number): void {
    const run = commandRun(count);
    const result = this.#leader.propose(run.bytes, run.start, run.ends, this.#nowMs);
    if (result.type !== 'accepted') throw new Error(`raft core: proposal ${result.reason}`);
    this.#pump();
    const last = result.firstIndex + count - 1;
    if (this.#leader.status().appliedIndex < last) throw new Error('raft core: not committed');
  }

  compact(): void {
    for (const node of this.#nodes.values()) {
      const { appliedIndex, configuration } = node.status();
      const metadata = { index: appliedIndex, term: node.termAt(appliedIndex) ?? term(1), configuration };
      // Keep the last 1000 entries, so that a follower that is slightly behind needs no snapshot.
      const compactTo = Math.max(0, appliedIndex - 1000) as LogIndex;
      node.step({ type: 'snapshot-created', metadata, compactTo }, this.#nowMs);
    }
  }

  /** Runs all Raft nodes until none has pending work. Writes and applies are reported as complete at once. */
  #pump(): void {
    for (let isBusy = true; isBusy; ) {
      isBusy = false;
      for (const node of this.#nodes.values()) {
        for (let ready = node.takeReady(); ready !== undefined; ready = node.takeReady()) {
          isBusy = true;
          for (const message of ready.messages) this.#deliver(message);
          const { persist, committed } = ready;
          if (persist !== undefined) {
            const { write, lastIndex } = persist;
            node.step({ type: 'persisted', write, term: persist.term, lastIndex }, this.#nowMs);
          }
          const last = committed.at(-1);
          if (last !== undefined) node.step({ type: 'applied', lastIndex: last.lastIndex }, this.#nowMs);
        }
      }
    }
  }

  #deliver(message: Message): void {
    this.#nodes.get(message.to)?.step({ type: 'receive', message }, this.#nowMs);
  }
}

function commandRun(count: number): EntryRun {
  const entry = new Uint8Array(ENTRY_BYTES);
  entry[0] = ENTRY_KIND.command;
  return runOf(
    1,
    term(1),
    Array.from({ length: count }, () => entry),
  );
}
