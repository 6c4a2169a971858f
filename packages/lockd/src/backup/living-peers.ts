import { tlsFailureOf } from '@lockd/client/node';
import { LATEST_LEVEL } from '../lock-table/commands/levels.ts';
import { PEER_PROTOCOL_VERSION, type PeerHello } from '../peers/handshake.ts';
import { type InquiryResult, inquire } from '../peers/inquiry.ts';
import type { Clock } from '../support/clock.ts';
import type { FrameSocket } from '../support/frame-socket.ts';
import { VERSION } from '../support/version.ts';

/** A member's name and one of its peer addresses. */
export type NamedAddress = readonly [name: string, address: string];

export interface LivingPeer {
  readonly name: string;
  readonly address: string;
  /**
   * True if the node answered and reported that it has data. False if it only accepted the connection, so that its
   * state is unknown.
   */
  readonly isCertain: boolean;
}

interface Network {
  readonly dial: (address: string) => FrameSocket;
  readonly speaksTls: (address: string) => Promise<boolean>;
  readonly clock: Clock;
}

/**
 * Resolves to the peer addresses at which a node may be running with data. A node that reports an empty data directory
 * is left out. Never rejects, and takes at most twice `PEER_LIMITS.handshakeTimeoutMs`.
 */
export async function livingPeers(members: readonly NamedAddress[], network: Network): Promise<LivingPeer[]> {
  const names = new Map(members.map(([name, address]) => [address, name]));
  const results = [...names].map(async ([address, name]): Promise<LivingPeer[]> => {
    const result = await new Promise<InquiryResult>((resolve) => {
      inquire(address, () => HELLO, network, resolve);
    });
    if (result.type === 'hello')
      return result.hello.identity.clusterId === undefined
        ? []
        : [{ name: result.hello.name, address, isCertain: true }];
    const failure = result.type === 'failed' && tlsFailureOf({ code: result.code, message: result.reason });
    // A TLS port drops a plaintext connection, but so does a proxy in front of a dead node.
    const isDropped = failure === 'hang-up' || failure === 'reset';
    const isThere = result.type === 'connected' || (isDropped && (await network.speaksTls(address)));
    return isThere ? [{ name, address, isCertain: false }] : [];
  });
  return (await Promise.all(results)).flat();
}

const HELLO: PeerHello = {
  version: PEER_PROTOCOL_VERSION,
  name: 'recover',
  identity: { instanceId: 'lockd recover', incarnation: 0, clusterId: undefined },
  bootstrapHash: undefined,
  client: undefined,
  probe: true,
  software: { software: VERSION, level: LATEST_LEVEL, sinceMs: 0, isEmbedded: false },
};
