import { membersOf, type NodeId, type RaftStatus } from '@lockd/raft';
import type { ManualDriver, MemberAddress } from '@lockd/raft/node';
import type { PeerTransport } from './peer-transport.ts';

export interface PeerAddressesDependencies {
  readonly self: NodeId;
  /** Names and addresses that this node was started with: the initial cluster, or the members to join. */
  readonly settings: ReadonlyMap<string, string>;
  /** Whether the name of a former member is never used again, so that its address can be forgotten. Default false. */
  readonly areNamesUnique?: boolean;
  readonly driver: Pick<ManualDriver, 'status' | 'isConfigurationConfirmed' | 'addressOf' | 'proposeAddress'>;
  readonly transport: Pick<PeerTransport, 'setPeers' | 'isConnected' | 'clientAddressOf' | 'peerAddressOf'>;
}

/** Maximum size of each address cache: members reported by peers, and members found by discovery. */
const REPORTED_MAX = 64;

/**
 * Decides which peers this node connects to (the members in its log), and at which addresses. An address set by an
 * operator has precedence, then this node's settings, and then the address that the member advertises. Embedded
 * instances have no such settings, and use discovery instead.
 */
export class PeerAddresses {
  readonly #dependencies: PeerAddressesDependencies;
  /** Members and addresses that peers have reported, for a node that does not have the log yet. */
  readonly #reported = new Map<string, string>();
  /**
   * Member addresses found by discovery. Unlike those in the log, they are updated without a leader, so they work even
   * after all members have moved.
   */
  readonly #discovered = new Map<string, string>();
  /**
   * Members whose advertised address once matched the one in this node's settings, which shows that no proxy or tunnel
   * is in between. If such a member advertises another address later, it has moved.
   */
  readonly #direct = new Set<NodeId>();
  /** If this node leads: the address that was last proposed for each member, with the term. */
  readonly #proposed = new Map<NodeId, string>();
  /** The peers last passed to `transport.setPeers`: as JSON with their addresses, and as a list of names. */
  #current = '';
  #lastNames: readonly NodeId[] = [];
  #own: MemberAddress | undefined;

  constructor(dependencies: PeerAddressesDependencies) {
    this.#dependencies = dependencies;
  }

  /** Starts tracking peers. Call it once, when this node listens at the address `own`. */
  start(own: MemberAddress): void {
    this.#own = own;
    this.refresh();
  }

  /** The address that this process advertises, whatever the log records. */
  get ownPeerAddress(): string | undefined {
    return this.#own?.peer;
  }

  /** The address that a member advertised when it last connected. An operator may have set another one. */
  advertisedBy(node: NodeId): string | undefined {
    const { self, transport } = this.#dependencies;
    return node === self ? this.#own?.peer : transport.peerAddressOf(node);
  }

  peerAddressOf(node: NodeId): string | undefined {
    return this.addressesOf(node)[0];
  }

  /**
   * Returns the addresses at which to dial a node, in order.
   *
   * An address set by an operator comes first, but the one in this node's settings is tried too: if all machines have
   * moved, there is no leader through which the operator could correct it. An advertised address is tried besides the
   * settings only if the member has moved. Otherwise the settings may point to a proxy, which must not be bypassed even
   * while it refuses connections.
   */
  addressesOf(node: NodeId): readonly string[] {
    const { self, settings, driver } = this.#dependencies;
    const inLog = driver.addressOf(node);
    const found = node === self ? undefined : this.#discovered.get(node);
    if (found !== undefined) return [...new Set([found, inLog?.peer ?? found])];
    const listed = node === self ? this.#own?.peer : settings.get(node);
    if (listed !== undefined && inLog?.peer !== undefined && inLog.peer !== listed) {
      if (inLog.isGiven) return [inLog.peer, listed];
      return this.#direct.has(node) ? [listed, inLog.peer] : [listed];
    }
    const known = listed ?? inLog?.peer ?? this.#reported.get(node);
    return known === undefined ? [] : [known];
  }

  clientAddressOf(node: NodeId): string | undefined {
    const { self, driver, transport } = this.#dependencies;
    if (node === self) return this.#own?.client;
    return transport.clientAddressOf(node) ?? driver.addressOf(node)?.client;
  }

  /** Returns the members and their peer addresses, which this node sends in its handshake. */
  members(): Record<string, string> {
    const known: [NodeId, string][] = [];
    for (const member of membersOf(this.#dependencies.driver.status().configuration)) {
      const address = this.peerAddressOf(member);
      if (address !== undefined) known.push([member, address]);
    }
    // `fromEntries` keeps a node named `__proto__`, which a property assignment would drop.
    return Object.fromEntries(known);
  }

  onReported(members: Readonly<Record<string, string>>): void {
    remember(this.#reported, Object.entries(members));
    this.refresh();
  }

  /** Records the peer addresses that discovery has found for members of this cluster, by name. */
  onDiscovered(members: ReadonlyMap<string, string>): void {
    remember(this.#discovered, members);
    this.refresh();
  }

  /**
   * Recomputes the peers and their addresses. Call it when the configuration, the member registry or the leader may
   * have changed. Does nothing before `start`.
   */
  refresh(): void {
    const own = this.#own;
    if (own === undefined) return;
    const { self, settings, areNamesUnique, driver, transport } = this.#dependencies;
    const status = driver.status();
    const members = membersOf(status.configuration);
    const names = new Set<NodeId>(members);
    // A node that was just added, or was down for long, may need peers that are not in its log yet. Also keep removed
    // peers until the configuration change is confirmed, because their votes may still be needed.
    const isBehind = !members.includes(self) || status.leader === undefined || !members.includes(status.leader);
    const heard = [this.#reported, this.#discovered];
    if (isBehind) for (const known of [settings, ...heard]) for (const name of known.keys()) names.add(name as NodeId);
    else if (!driver.isConfigurationConfirmed()) for (const name of this.#lastNames) names.add(name);
    else if (areNamesUnique === true)
      for (const known of heard) for (const name of known.keys()) if (!names.has(name as NodeId)) known.delete(name);
    names.delete(self);
    for (const name of names) {
      const listed = settings.get(name);
      if (listed !== undefined && driver.addressOf(name)?.peer === listed) this.#direct.add(name);
    }
    const owners = areNamesUnique === true ? this.#ownersAmong(names, own) : undefined;
    const usable = (name: NodeId): readonly string[] =>
      this.addressesOf(name).filter((address) => (owners?.get(address) ?? name) === name);
    const peers = new Map([...names].sort().map((name) => [name, usable(name)]));
    const current = JSON.stringify([...peers]);
    if (current !== this.#current) {
      this.#current = current;
      this.#lastNames = [...peers.keys()];
      transport.setPeers(peers);
    }
    this.#recordAddresses(status, members, own);
  }

  /**
   * Maps each address to the node that currently uses it. A new member may reuse a dead member's address, and the dead
   * member must then not be dialed there.
   */
  #ownersAmong(names: Iterable<NodeId>, own: MemberAddress): Map<string | undefined, NodeId> {
    const { self, transport } = this.#dependencies;
    const connected = [...names].filter((name) => transport.isConnected(name));
    return new Map([...connected.map((name) => [transport.peerAddressOf(name), name] as const), [own.peer, self]]);
  }

  /** On the leader, proposes log entries that record the addresses that members advertise. */
  #recordAddresses(status: RaftStatus, members: readonly NodeId[], own: MemberAddress): void {
    const { self, driver, transport } = this.#dependencies;
    if (status.role !== 'leader' || !status.isReady) return;
    for (const member of members) {
      const known = driver.addressOf(member);
      if (known?.isGiven === true) continue;
      const peer = this.advertisedBy(member);
      const client = member === self ? own.client : transport.clientAddressOf(member);
      if (peer === undefined || (known?.peer === peer && known.client === client)) continue;
      const words = `${status.term} ${peer} ${client ?? ''}`;
      if (this.#proposed.get(member) === words) continue;
      if (driver.proposeAddress(member, { peer, client, isGiven: false }).type === 'accepted')
        this.#proposed.set(member, words);
    }
  }
}

/** Adds the members' addresses to `known`. Above `REPORTED_MAX`, evicts the least recently updated member. */
function remember(known: Map<string, string>, members: Iterable<readonly [string, string]>): void {
  for (const [name, address] of members) {
    known.delete(name);
    known.set(name, address);
    if (known.size > REPORTED_MAX) known.delete(known.keys().next().value as string);
  }
}
