import type { ServiceConfiguration, ServiceEnvironment } from '../node/environment.ts';
import { NodeService } from '../node/node-service.ts';
import type { Internet, Party } from './internet.ts';

export function clientUrlOf(host: string): string {
  return `ws://${host}`;
}

export function peerAddressOf(host: string): string {
  return `${host}:7201`;
}

/** Returns the peer address of each host. */
export function addressesOf(hosts: readonly string[]): ReadonlyMap<string, string> {
  return new Map(hosts.map((host) => [host, peerAddressOf(host)]));
}

/**
 * Opens the node of a simulated host. The node uses the clock of the host's process, and connects through the
 * simulated network `internet`. `name` defaults to the host's name. The node's wall clock is `wallOffsetMs` ahead of
 * its monotonic clock.
 */
export function openNode(
  internet: Internet,
  party: Party,
  configuration: Omit<ServiceConfiguration, 'name' | 'dataDir'> & { readonly name?: string },
  environment: Omit<ServiceEnvironment, 'clock' | 'dialPeer'>,
  wallOffsetMs: number | (() => number) = 0,
): Promise<NodeService> {
  const { clock } = party.process;
  return NodeService.open(
    { name: party.host, ...configuration, dataDir: '/simulated' },
    {
      ...environment,
      clock: {
        nowMs: () => clock.nowMs(),
        after: (delayMs, callback) => clock.after(delayMs, callback),
        endOfTurn: (callback) => clock.endOfTurn(callback),
        wallMs: () => (typeof wallOffsetMs === 'number' ? wallOffsetMs : wallOffsetMs()) + clock.nowMs(),
      },
      dialPeer: (address) => internet.dial(party, address.slice(0, address.indexOf(':')), address),
    },
  );
}

/** Makes the node reachable for peers and clients, and starts it. */
export function startNode(internet: Internet, party: Party, service: NodeService): void {
  const addresses = { client: clientUrlOf(party.host), peer: peerAddressOf(party.host) };
  internet.listen(addresses.peer, { ...party, choose: () => '', onSocket: (socket) => service.acceptPeer(socket) });
  internet.listen(addresses.client, {
    ...party,
    choose: (offered) => offered[0] ?? '',
    onSocket: (socket) => service.acceptClient(socket, socket.protocol),
  });
  service.start(addresses);
}
