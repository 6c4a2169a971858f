/** Opens the two ports of a node or of an embedded instance, and checks who connects to them. */
import { networkInterfaces } from 'node:os';
import { type SecretTls, tlsFailureOf } from '@lockd/client/node';
import { codecFor, LIMITS } from '@lockd/client/protocol';
import { formatHostPort, type HostPort, isLoopback } from '../config/addresses.ts';
import type { NodeConfiguration } from '../config/settings.ts';
import { ClientPolicy, NO_SECRET, type PolicySettings } from '../gateway/authentication.ts';
import { type HttpViews, handleHttp } from '../gateway/http/pages.ts';
import { ListenError, Listener, type ListenerOptions } from '../gateway/listener.ts';
import { PEER_LIMITS } from '../peers/limits.ts';
import { PeerLog } from '../peers/peer-log.ts';
import { GATEWAY_LIMITS } from '../requests/limits.ts';
import type { Pem } from '../security/certificates.ts';
import type { Clock } from '../support/clock.ts';
import { isListening } from '../support/listening.ts';
import type { Logger } from '../support/log.ts';
import { answerChallenge, type HostedDirectory } from '../this-machine/host-proof.ts';
import type { NodeService } from './node-service.ts';
import { connectionShares, openFilesLimit, rejectionLog } from './open-files.ts';

/**
 * The handlers for the connections and requests on both ports. Without `httpApi`, the client port does not serve the
 * HTTP API.
 */
export type Served = HttpViews &
  Pick<NodeService, 'acceptClient' | 'acceptPeer' | 'status'> &
  Partial<Pick<NodeService, 'httpApi'>>;

interface Listening {
  readonly served: Served;
  /** Undefined if the port has no TLS. */
  readonly pem: Pem | SecretTls | undefined;
  /** Set for the host of `'this-machine'`. */
  readonly hosted?: HostedDirectory | undefined;
  readonly log: Logger;
  readonly clock: Clock;
}

/** Logs failed TLS handshakes, because the dialing node does not always receive the reason. */
function tlsLog(log: Logger, hasSecret: boolean): (address: string, reason: string) => void {
  const peers = new PeerLog(log);
  const check = hasSecret ? 'it has the same secret' : '--peer-tls-ca signed its certificate';
  return (address, reason) => {
    // A reset or a timeout also follows a pause or a restart.
    const failure = tlsFailureOf({ message: reason });
    if (failure === 'unknown-ca' || failure === 'certificate')
      peers.logOnce(address, 'warn', `TLS handshake with a peer failed: check that ${check}`, { reason });
    else peers.logOnce(address, 'info', 'TLS handshake with a peer did not finish', { reason });
  };
}

function boundOf(
  maxConnections: number,
  log: Logger,
  clock: Clock,
): Pick<ListenerOptions, 'maxConnections' | 'onTurnedAway'> {
  return { maxConnections, onTurnedAway: rejectionLog(log, clock, maxConnections) };
}

/**
 * Rejects with a `ListenError` if another program accepts connections at the address. Unlike Linux, macOS and Windows
 * would bind it beside that program's wildcard listener, and take its traffic.
 */
export async function refuseSharedPort(address: HostPort, what: 'clients' | 'peers'): Promise<void> {
  if (process.platform === 'linux') return;
  const own = Object.values(networkInterfaces()).flat();
  // Another machine's listener is no conflict, and the bind reports that this machine lacks the address.
  const isOwn = isLoopback(address.host) || own.some((each) => each?.address === address.host);
  if (isOwn && (await isListening(address, false)))
    throw new ListenError(formatHostPort(address), what, Object.assign(new Error('in use'), { code: 'EADDRINUSE' }));
}

/** If the cluster uses a shared secret, only these paths work without a client certificate. */
const PUBLIC_PATHS = /^\/(?:livez|readyz|metrics)(?:\?|$)/;

/**
 * Opens the client port. `otherProtocol` is a WebSocket subprotocol to accept besides those of clients. Rejects with a
 * `ListenError`.
 */
export function listenForClients(
  configuration: PolicySettings & Pick<NodeConfiguration, 'listenClient'>,
  { served, pem, hosted, log, clock }: Listening,
  otherProtocol?: string,
): Promise<Listener> {
  const { listenClient, secret } = configuration;
  const policy = new ClientPolicy(configuration, () => served.status().members, clock);
  const shares = connectionShares(openFilesLimit());
  return Listener.open({
    address: listenClient,
    ...boundOf(Math.min(shares.clients, GATEWAY_LIMITS.maxConnections), log, clock),
    maxOverflow: shares.overflow,
    scarceFromHandle: shares.scarceFromHandle,
    tls: pem === undefined ? undefined : { pem, isCertificateNeeded: false },
    what: 'clients',
    // Accept more than the frame limit, so that an oversized frame gets an error response.
    maxPayloadBytes: 4 * LIMITS.maxFrameBytes,
    chooseProtocol: (offered) =>
      offered.values().find((name) => codecFor(name) !== undefined || name === otherProtocol),
    onSocket: (socket, sender) => served.acceptClient(socket, socket.protocol, policy.arrivalOf(sender)),
    onRequest: (request, response, sender) => {
      if (hosted !== undefined && answerChallenge(hosted, request, response)) return;
      const { url = '', method } = request;
      if (served.httpApi !== undefined && url.startsWith('/v1/')) {
        served.httpApi.accept(request, response, policy.httpArrivalOf(sender, method));
      } else if (secret !== undefined && !sender.isCertified && !PUBLIC_PATHS.test(url)) {
        response.writeHead(403, { 'content-type': 'text/plain', 'x-content-type-options': 'nosniff' });
        response.end(`lockd: ${NO_SECRET}\n`);
      } else {
        handleHttp(served, request, response, policy.httpArrivalOf(sender, method));
      }
    },
  });
}

/** Clients that connect to the wrong port show this message to their user. */
const PEERS_ONLY = 'this is the peer port; clients must use the client port';

/** Opens the peer port. Rejects with a `ListenError`. */
export function listenForPeers(
  { listenPeer }: Pick<NodeConfiguration, 'listenPeer'>,
  { served, pem, log, clock }: Listening,
): Promise<Listener> {
  return Listener.open({
    address: listenPeer,
    ...boundOf(connectionShares(openFilesLimit()).peers, log, clock),
    tls:
      pem === undefined ? undefined : { pem, isCertificateNeeded: true, onFailure: tlsLog(log, 'servername' in pem) },
    what: 'peers',
    maxPayloadBytes: PEER_LIMITS.maxFrameBytes,
    onSocket: (socket, { origin }) => {
      // Peers send neither a subprotocol nor an Origin header, so a connection with either is a client or a browser.
      if (socket.protocol === '' && origin === undefined) served.acceptPeer(socket);
      else socket.on('error', () => {}).close(1002, PEERS_ONLY);
    },
    onRequest: (_request, response) => {
      response.writeHead(404, { 'content-type': 'text/plain', 'x-content-type-options': 'nosniff' });
      response.end(`lockd: ${PEERS_ONLY}\n`);
    },
  });
}
