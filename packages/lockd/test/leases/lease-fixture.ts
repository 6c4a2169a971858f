import { withGrace } from '@lockd/client/protocol';
import { DEFAULT_LEASE_OPTIONS, LeaseManager } from '../../src/leases/lease-manager.ts';
import type { Proposal } from '../../src/leases/lease-types.ts';
import { encodeCommand } from '../../src/lock-table/commands/command.ts';
import { type Command, OP } from '../../src/lock-table/commands/definitions.ts';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import type { LockTable } from '../../src/lock-table/lock-table.ts';
import type { TableSink } from '../../src/lock-table/state/sink.ts';
import { SILENT_SINK } from '../../src/lock-table/state/state.ts';
import { tableAt } from '../lock-table/table-fixture.ts';

export const TTL_MS = 15_000;
/** How long the leader keeps a session with `TTL_MS` after a renewal, including the grace for clock drift. */
export const KEPT_MS: number = withGrace(TTL_MS);

interface Entry {
  readonly term: number;
  readonly command: Command | undefined;
}

/** One node: its replica of the table, its lease manager, its clock. */
export class LeaseNode {
  readonly table: LockTable = tableAt(LATEST_LEVEL);
  readonly leases: LeaseManager;
  nowMs = 1000;
  readonly #cluster: LeaseFixture;
  readonly #sink: TableSink;

  constructor(cluster: LeaseFixture, maxProposals = 1000) {
    this.#cluster = cluster;
    this.table.raiseLevel(cluster.level, 0, 0);
    const leases = new LeaseManager({ ...DEFAULT_LEASE_OPTIONS, maxProposals });
    this.leases = leases;
    this.#sink = {
      ...SILENT_SINK,
      sessionOpened: (session, _nonce, ttlMs) => leases.sessionOpened(session, ttlMs, this.nowMs),
      sessionHeard: (session) => leases.sessionHeard(session, this.nowMs),
      sessionEnded: (session) => leases.sessionEnded(session),
      deadlineStarted: (kind, session, handle, key, lengthMs, generation) =>
        leases.deadlineStarted(kind, session, handle, key, lengthMs, generation, this.nowMs),
      keyedExtended: (lock, name, lengthMs, restMs, generation) =>
        leases.keyedExtended(lock, name, lengthMs, restMs, generation, this.nowMs),
      deadlineEnded: (kind, session, handle) => leases.deadlineEnded(kind, session, handle),
    };
  }

  /** Applies the log up to index `upTo`. */
  catchUp(upTo: number = this.#cluster.log.length): void {
    for (let index = this.table.index + 1; index <= upTo; index++) {
      const { command, term } = this.#cluster.log[index - 1] as Entry;
      if (command === undefined) this.table.skip(index, term);
      else this.table.applyEntry(encodeCommand(command), index, term, this.#sink);
    }
  }

  /** Becomes the leader of `term`, and commits and applies the term's first entry. */
  lead(term: number): void {
    this.#cluster.log.push({ term, command: undefined });
    this.catchUp();
    this.leases.becameReady(term, this.nowMs, this.table);
  }

  pass(ms: number): void {
    this.nowMs += ms;
  }

  /** Returns the commands that the node proposes now. */
  due(): Command[] {
    return this.proposals().map((proposal) => proposal.command);
  }

  proposals(): Proposal[] {
    return this.leases.due(this.nowMs);
  }

  /** Receives a renewal and completes a heartbeat round. Returns the acknowledged stamps. */
  renew(session: number, stamp: number): number[] {
    if (!this.leases.renewalArrived(session, stamp, this.nowMs)) return [];
    const round = this.#cluster.nextRound();
    this.leases.roundFor(round);
    return this.leases.confirmed(round).map((ack) => ack.stamp);
  }
}

/** A log that the test writes, and nodes that apply it on demand. Each node has its own virtual clock. */
export class LeaseFixture {
  readonly log: Entry[] = [];
  readonly level: number;
  #round = 0;

  constructor(level = 1) {
    this.level = level;
  }

  node(maxProposals?: number): LeaseNode {
    return new LeaseNode(this, maxProposals);
  }

  nextRound(): number {
    return ++this.#round;
  }

  /** Commits an entry in `term`, and returns its index. */
  commit(term: number, command: Command): number {
    this.log.push({ term, command });
    return this.log.length;
  }

  open(term: number, nonce = 'n', flags = 0): number {
    return this.commit(term, [OP.open, nonce, TTL_MS, this.log.length, flags, []]);
  }
}
