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

/** Number of members that are remembered because peers have named them, and because discovery has found them. */
const REPORTED_MAX = 64;

/**
 * Where each node is reached, and to which nodes this one makes links: to the members, as far as their log is known here.
 * An address set by an operator has precedence, then the settings of this node, and then what the member advertises.
 * Embedded instances have no such settings, and use discovery instead.
 */
export class PeerAddresses {
  readonly #dependencies: PeerAddressesDependencies;
  /** Members and addresses that peers have reported, for a node that does not have the log yet. */
  readonly #reported = new Map<string, string>();
  /** Addresses at which members were found. They need no leader, so they work after all members have moved. */
  readonly #discovered = new Map<string, string>();
  /**
   * Members that once gave the same address as this node's settings. So the settings lead to them directly, and not
   * through a proxy or tunnel. If such a member gives another address later, it has moved.
   */
  readonly #direct = new Set<NodeId>();
  /** If this node leads: the address that was last proposed for each member, with the term. */
  readonly #proposed = new Map<NodeId, string>();
  /** The peers and their addresses that the transport was given last, and the names alone. */
  #current = '';
  #lastNames: readonly NodeId[] = [];
  #own: MemberAddress | undefined;

  constructor(dependencies: PeerAddressesDependencies) {
    this.#dependencies = dependencies;
  }

  /** To be called once, when others can reach this node at `own`. */
  start(own: MemberAddress): void {
    this.#own = own;
    this.refresh();
  }

  peerAddressOf(node: NodeId): string | undefined {
    return this.#addressesOf(node)[0];
  }

  /**
   * Returns the addresses to try, in order.
   *
   * If all machines have moved, the address that an operator gave is wrong, and without a leader the operator cannot
   * change it. So the settings are tried too. The address that a member gives itself is tried beside the settings only
   * if the member has moved. Otherwise the settings may lead through a proxy, and must hold even while that refuses
   * connections.
   */
  #addressesOf(node: NodeId): readonly string[] {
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

  /** Returns the members and their addresses, for the hello to a peer. */
  members(): Record<string, string> {
    const known: [NodeId, string][] = [];
    for (const member of membersOf(this.#dependencies.driver.status().configuration)) {
      const address = this.peerAddressOf(member);
      if (address !== undefined) known.push([member, address]);
    }
    // An assignment would lose a node named `__proto__`.
    return Object.fromEntries(known);
  }

  onReported(members: Readonly<Record<string, string>>): void {
    remember(this.#reported, Object.entries(members));
    this.refresh();
  }

  /** Takes the peer addresses that members of this cluster have given for themselves, by name. */
  onDiscovered(members: ReadonlyMap<string, string>): void {
    remember(this.#discovered, members);
    this.refresh();
  }

  /** To be called when the configuration, the registry or the leader may have changed. Does nothing before `start`. */
  refresh(): void {
    const own = this.#own;
    if (own === undefined) return;
    const { self, settings, areNamesUnique, driver, transport } = this.#dependencies;
    const status = driver.status();
    const members = membersOf(status.configuration);
    const names = new Set<NodeId>(members);
    // A node that was just added, or was away for long, may have to ask nodes that its log does not know. And until a
    // change is confirmed, nodes that it removes may still be needed to decide it.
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
      this.#addressesOf(name).filter((address) => (owners?.get(address) ?? name) === name);
    const peers = new Map([...names].sort().map((name) => [name, usable(name)]));
    const current = JSON.stringify([...peers]);
    if (current !== this.#current) {
      this.#current = current;
      this.#lastNames = [...peers.keys()];
      transport.setPeers(peers);
    }
    this.#recordAddresses(status, members, own);
  }

  /** Returns who is at which address now. A newcomer may have the address of a dead member, who is then not dialled. */
  #ownersAmong(names: Iterable<NodeId>, own: MemberAddress): Map<string | undefined, NodeId> {
    const { self, transport } = this.#dependencies;
    const connected = [...names].filter((name) => transport.isConnected(name));
    return new Map([...connected.map((name) => [transport.peerAddressOf(name), name] as const), [own.peer, self]]);
  }

  /** If this node leads, proposes the addresses that members give for themselves. */
  #recordAddresses(status: RaftStatus, members: readonly NodeId[], own: MemberAddress): void {
    const { self, driver, transport } = this.#dependencies;
    if (status.role !== 'leader' || !status.isReady) return;
    for (const member of members) {
      const known = driver.addressOf(member);
      if (known?.isGiven === true) continue;
      const peer = member === self ? own.peer : transport.peerAddressOf(member);
      const client = member === self ? own.client : transport.clientAddressOf(member);
      if (peer === undefined || (known?.peer === peer && known.client === client)) continue;
      const words = `${status.term} ${peer} ${client ?? ''}`;
      if (this.#proposed.get(member) === words) continue;
      if (driver.proposeAddress(member, { peer, client, isGiven: false }).type === 'accepted')
        this.#proposed.set(member, words);
    }
  }
}

/** At the limit, drops the member that was named longest ago. */
function remember(known: Map<string, string>, members: Iterable<readonly [string, string]>): void {
  for (const [name, address] of members) {
    known.delete(name);
    known.set(name, address);
    if (known.size > REPORTED_MAX) known.delete(known.keys().next().value as string);
  }
}
