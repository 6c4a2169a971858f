import { membersOf, type NodeId, type RaftStatus } from '@lockd/raft';
import type { ManualDriver, MemberAddress } from '@lockd/raft/node';
import type { PeerTransport } from './peer-transport.ts';

export interface PeerAddressesDependencies {
  readonly self: NodeId;
  /** Names and addresses that this node was started with: the initial cluster, or the members to join. */
  readonly settings: ReadonlyMap<string, string>;
  readonly driver: Pick<ManualDriver, 'status' | 'isConfigurationConfirmed' | 'addressOf' | 'proposeAddress'>;
  readonly transport: Pick<PeerTransport, 'setPeers' | 'clientAddressOf' | 'peerAddressOf'>;
}

/** Number of members that are remembered because peers have named them. */
const REPORTED_MAX = 64;

/**
 * Where each node is reached, and to which nodes this one makes links: to the members, as far as their log is known here.
 * An address set by an operator has precedence, then the settings of this node, and then what the member advertises.
 */
export class PeerAddresses {
  readonly #dependencies: PeerAddressesDependencies;
  /** Members and addresses that peers have reported, for a node that does not have the log yet. */
  readonly #reported = new Map<string, string>();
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
    for (const [name, address] of Object.entries(members)) {
      // Move it to the end. At the limit, the member that was reported longest ago is dropped.
      this.#reported.delete(name);
      this.#reported.set(name, address);
      if (this.#reported.size > REPORTED_MAX) this.#reported.delete(this.#reported.keys().next().value as string);
    }
    this.refresh();
  }

  /** To be called when the configuration, the registry or the leader may have changed. Does nothing before `start`. */
  refresh(): void {
    const own = this.#own;
    if (own === undefined) return;
    const { self, settings, driver, transport } = this.#dependencies;
    const status = driver.status();
    const members = membersOf(status.configuration);
    const names = new Set<NodeId>(members);
    // A node that was just added, or was away for long, may have to ask nodes that its log does not know. And until a
    // change is confirmed, nodes that it removes may still be needed to decide it.
    const isBehind = !members.includes(self) || status.leader === undefined || !members.includes(status.leader);
    if (isBehind) for (const name of [...settings.keys(), ...this.#reported.keys()]) names.add(name as NodeId);
    else if (!driver.isConfigurationConfirmed()) for (const name of this.#lastNames) names.add(name);
    names.delete(self);
    for (const name of names) {
      const listed = settings.get(name);
      if (listed !== undefined && driver.addressOf(name)?.peer === listed) this.#direct.add(name);
    }
    const peers = new Map([...names].sort().map((name) => [name, this.#addressesOf(name)]));
    const current = JSON.stringify([...peers]);
    if (current !== this.#current) {
      this.#current = current;
      this.#lastNames = [...peers.keys()];
      transport.setPeers(peers);
    }
    this.#recordAddresses(status, members, own);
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
