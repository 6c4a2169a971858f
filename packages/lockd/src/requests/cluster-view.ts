import type { Member } from '@lockd/client/protocol';
import { type NodeId, type RaftStatus, votersOf } from '@lockd/raft';

/** Name and address of the leader, as sent to clients. */
export interface LeaderAddress {
  readonly name: string;
  /** Null if this node does not know the address yet. */
  readonly client: string | null;
}

export interface ClusterViewDependencies {
  clientAddressOf(node: NodeId): string | undefined;
  broadcast(message: readonly ['leader', LeaderAddress | null] | readonly ['members', readonly Member[]]): void;
}

/** The cluster as clients see it. Remembers what was last sent to them. */
export class ClusterView {
  readonly #dependencies: ClusterViewDependencies;
  #status: RaftStatus;
  #leader: NodeId | undefined;
  #leaderShown = '';
  #membersShown = '';

  constructor(status: RaftStatus, dependencies: ClusterViewDependencies) {
    this.#status = status;
    this.#dependencies = dependencies;
  }

  /** Broadcasts every change to the clients. `leader` is where commands go, or undefined if there is no leader yet. */
  update(status: RaftStatus, leader: NodeId | undefined): void {
    this.#status = status;
    this.#leader = leader;
    this.#broadcastChanges();
  }

  /** Called when the addresses that members advertise may have changed. */
  peersChanged(): void {
    this.#broadcastChanges();
  }

  leader(): LeaderAddress | null {
    return this.#leader === undefined ? null : { name: this.#leader, client: this.#clientAddress(this.#leader) };
  }

  /** Whether this node leads and has applied the first entry of its term. */
  get isReady(): boolean {
    return this.#status.isReady;
  }

  members(): Member[] {
    const { configuration } = this.#status;
    const member = (name: NodeId, role: Member['role']): Member => ({ name, client: this.#clientAddress(name), role });
    return [
      ...votersOf(configuration).map((name) => member(name, 'voter')),
      ...configuration.learners.map((name) => member(name, 'learner')),
    ];
  }

  #clientAddress(node: NodeId): string | null {
    return this.#dependencies.clientAddressOf(node) ?? null;
  }

  #broadcastChanges(): void {
    const leader = this.leader();
    const members = this.members();
    const leaderText = JSON.stringify(leader);
    const membersText = JSON.stringify(members);
    if (leaderText !== this.#leaderShown) {
      this.#leaderShown = leaderText;
      this.#dependencies.broadcast(['leader', leader]);
    }
    if (membersText !== this.#membersShown) {
      this.#membersShown = membersText;
      this.#dependencies.broadcast(['members', members]);
    }
  }
}
