/** Opens the two ports of a node or of an embedded instance, and checks who connects to them. */
import type { SecretTls } from '@lockd/client/node';
import { codecFor, LIMITS } from '@lockd/client/protocol';
import { asksForToken, siteOf, type TokenSettings } from '../config/config.ts';
import type { NodeConfiguration } from '../config/settings.ts';
import { originProblem } from '../gateway/browser-origin.ts';
import { type HttpViews, handleHttp } from '../gateway/http.ts';
import { isCertifiedRequest, Listener, type ListenerOptions } from '../gateway/listener.ts';
import { PEER_LIMITS } from '../peers/limits.ts';
import { PeerLog } from '../peers/peer-log.ts';
import { GATEWAY_LIMITS } from '../requests/limits.ts';
import type { Clock } from '../support/clock.ts';
import type { Logger } from '../support/log.ts';
import type { Pem } from '../tls/certificates.ts';
import type { NodeService } from './node-service.ts';
import { connectionShares, openFilesLimit, rejectionLog } from './open-files.ts';

/** What is behind the ports. */
export type Served = HttpViews & Pick<NodeService, 'acceptClient' | 'acceptPeer' | 'status'>;

interface Listening {
  readonly served: Served;
  /** Undefined if the port has no TLS. */
  readonly pem: Pem | SecretTls | undefined;
  readonly log: Logger;
  readonly clock: Clock;
}

/** Logs failed TLS handshakes, because the dialing node does not always receive the reason. */
function tlsLog(log: Logger, hasSecret: boolean): (address: string, reason: string) => void {
  const peers = new PeerLog(log);
  return (address, reason) =>
    peers.logOnce(
      address,
      'warn',
      `TLS handshake with a peer failed: check that ${hasSecret ? 'it has the same secret' : '--peer-tls-ca signed its certificate'}`,
      {
        reason,
      },
    );
}

function boundOf(
  maxConnections: number,
  log: Logger,
  clock: Clock,
): Pick<ListenerOptions, 'maxConnections' | 'onTurnedAway'> {
  return { maxConnections, onTurnedAway: rejectionLog(log, clock, maxConnections) };
}

const NOT_CERTIFIED = 'this cluster requires a TLS client certificate signed by its CA (`tls.cert`, --tls-cert)';

const NO_SECRET =
  "this cluster requires its shared secret (`secret`, LOCKD_SECRET): the client's first secret must be one of the node's";
/** With a secret, only these paths work without a client certificate. */
const PUBLIC_PATHS = /^\/(?:livez|readyz|metrics)(?:\?|$)/;

/** `otherProtocol` is a subprotocol to accept besides those of clients. Rejects with a `ListenError`. */
export function listenForClients(
  configuration: TokenSettings & Pick<NodeConfiguration, 'listenClient' | 'clientTls' | 'secret' | 'allowOrigins'>,
  { served, pem, log, clock }: Listening,
  otherProtocol?: string,
): Promise<Listener> {
  const { listenClient, clientTls, secret, allowOrigins = [] } = configuration;
  const allowed = allowOrigins.flatMap((site) => siteOf(site) ?? []);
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
    chooseProtocol: (offered) => [...offered].find((name) => codecFor(name) !== undefined || name === otherProtocol),
    onSocket: (socket, { isCertified, isOverflow, origin, host, ...arrival }) => {
      let refusal = clientTls?.ca === undefined || isCertified ? undefined : NOT_CERTIFIED;
      if (secret !== undefined && !isCertified) refusal = NO_SECRET;
      // If an auth token is required, any origin may connect, because a foreign page does not have the auth token.
      if (!asksForToken(configuration) && origin !== undefined)
        refusal ??= originProblem(origin, { host, members: served.status().members, allowed });
      served.acceptClient(socket, socket.protocol, { ...arrival, isVisitor: isOverflow, refusal });
    },
    onRequest: (request, response) => {
      if (secret !== undefined && !isCertifiedRequest(request) && !PUBLIC_PATHS.test(request.url ?? '')) {
        response.writeHead(403, { 'content-type': 'text/plain', 'x-content-type-options': 'nosniff' });
        response.end(`lockd: ${NO_SECRET}\n`);
        return;
      }
      handleHttp(served, request, response);
    },
  });
}

/** Clients that connect to the wrong port show this message to their user. */
const PEERS_ONLY = 'this is the peer port; clients must use the client port';

/** Rejects with a `ListenError`. */
export function listenForPeers(
  { listenPeer, secret }: Pick<NodeConfiguration, 'listenPeer' | 'secret'>,
  { served, pem, log, clock }: Listening,
): Promise<Listener> {
  return Listener.open({
    address: listenPeer,
    ...boundOf(connectionShares(openFilesLimit()).peers, log, clock),
    tls:
      pem === undefined ? undefined : { pem, isCertificateNeeded: true, onFailure: tlsLog(log, secret !== undefined) },
    what: 'peers',
    maxPayloadBytes: PEER_LIMITS.maxFrameBytes,
    onSocket: (socket, { origin }) => {
      // Nodes send neither a subprotocol nor an origin.
      if (socket.protocol === '' && origin === undefined) served.acceptPeer(socket);
      else socket.on('error', () => {}).close(1002, PEERS_ONLY);
    },
    onRequest: (_request, response) => {
      response.writeHead(404, { 'content-type': 'text/plain', 'x-content-type-options': 'nosniff' });
      response.end(`lockd: ${PEERS_ONLY}\n`);
    },
  });
}
