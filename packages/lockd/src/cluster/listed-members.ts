import type { NodeId } from '@lockd/raft';
import type { MemberAddress } from '@lockd/raft/node';
import type { PeerHello } from '../peers/handshake.ts';
import type { PeerAddresses } from '../peers/peer-addresses.ts';
import type { PeerTransport } from '../peers/peer-transport.ts';
import type { SplitBrainGuard } from '../peers/split-brain-guard.ts';
import type { AutopilotDependencies, Roster } from './autopilot.ts';
import type { ListedView, MemberView } from './autopilot-policy.ts';
import { FAILED_AFTER_MS, INQUIRY_INTERVAL_MS, INQUIRY_VALID_MS } from './timing.ts';

export interface ListedMembersDependencies extends Pick<AutopilotDependencies, 'self' | 'clock' | 'driver'> {
  /** Names in this node's `--initial-cluster`. */
  readonly initialCluster: readonly NodeId[];
  readonly transport: Pick<PeerTransport, 'inquire' | 'isConnected' | 'initialClusterOf' | 'lastVersionOf'>;
  readonly addresses: Pick<PeerAddresses, 'peerAddressOf'>;
  readonly guard: Pick<SplitBrainGuard, 'bootstrapWarning'>;
}

/** Finds the members of a standalone cluster that have returned with an empty data directory, for `--autopilot`. */
export class ListedMembers implements Roster {
  readonly #dependencies: ListedMembersDependencies;
  /**
   * The nodes that reported an empty data directory. Their addresses are kept here, because the log drops the address
   * of a removed member.
   */
  readonly #empty = new Map<
    NodeId,
    { readonly hello: PeerHello; readonly address: MemberAddress; readonly atMs: number }
  >();
  #nextInquiryMs = 0;

  constructor(dependencies: ListedMembersDependencies) {
    this.#dependencies = dependencies;
  }

  leavingMs(): undefined {
    return undefined;
  }

  view(members: readonly MemberView[]): ListedView {
    const { self, clock, driver, transport, initialCluster, guard } = this.#dependencies;
    const nowMs = clock.nowMs();
    const announced = members.flatMap(({ name }) => transport.initialClusterOf(name) as readonly NodeId[]);
    const listed = [...new Set([...initialCluster, ...announced])];
    if (nowMs >= this.#nextInquiryMs) {
      this.#nextInquiryMs = nowMs + INQUIRY_INTERVAL_MS;
      // An empty node keeps a link that was accepted before this node had applied the registration of its predecessor.
      const silent = members.filter(({ silentMs }) => silentMs >= FAILED_AFTER_MS).map(({ name }) => name);
      for (const name of listed)
        if (name !== self && (!transport.isConnected(name) || silent.includes(name))) this.#inquire(name);
    }
    const empty = listed.filter((name) => {
      const answer = this.#empty.get(name);
      if (answer === undefined || nowMs - answer.atMs > INQUIRY_VALID_MS) return false;
      const registered = driver.instanceOf(name);
      const isMember = members.some((member) => member.name === name);
      return !isMember || (registered !== undefined && registered !== answer.hello.identity.instanceId);
    });
    const isEnabled = members.every(
      ({ name }) => name === self || empty.includes(name) || transport.lastVersionOf(name)?.hasAutopilot === true,
    );
    const risksBootstrap = (voters: readonly NodeId[]): boolean => guard.bootstrapWarning(voters) !== undefined;
    return { mode: 'listed', members, listed, empty, isEnabled, risksBootstrap };
  }

  addressOf(name: NodeId): MemberAddress | undefined {
    return this.#empty.get(name)?.address;
  }

  #inquire(name: NodeId): void {
    const { clock, driver, transport, addresses } = this.#dependencies;
    const address = driver.addressOf(name) ?? this.addressOf(name);
    const peer = addresses.peerAddressOf(name) ?? address?.peer;
    if (peer === undefined) return;
    transport.inquire(peer, (hello) => {
      const isEmpty = hello?.name === name && hello.identity.clusterId === undefined && hello.standing === undefined;
      if (!isEmpty || hello.software.hasAutopilot !== true) {
        this.#empty.delete(name);
        return;
      }
      // Record the addresses that the node advertises. This node's own address for it may point to a local proxy.
      const advertised = { peer: hello.peer ?? peer, client: hello.client, isGiven: false };
      this.#empty.set(name, { hello, address: address?.isGiven === true ? address : advertised, atMs: clock.nowMs() });
    });
  }
}
