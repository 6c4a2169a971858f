import { lookup } from 'node:dns';
import type { LookupFunction } from 'node:net';
import { directSocket, directWebSocket, type SecretTls, tlsFailureOf, withVerification } from '@lockd/client/node';
import { oneAtATime, tlsProblem } from '@lockd/client/portable';
import { WebSocket } from 'ws';
import { hostPortProblem, splitHostPort } from '../config/addresses.ts';
import type { Pem } from '../security/certificates.ts';
import type { FrameSocket } from '../support/frame-socket.ts';
import { PEER_LIMITS } from './limits.ts';

const ALL_OR_NONE =
  'start all nodes with the same kind of peer TLS (--secret, --peer-secret or --peer-tls-cert), or none';
const systemLookup: LookupFunction = lookup;
export const queuedLookup: LookupFunction = oneAtATime(systemLookup);

/**
 * Opens a WebSocket to a peer's listener, with TLS if this node has a certificate. Throws if `address` is not
 * `host:port`.
 */
export function dialPeer(address: string, pem?: Pem | SecretTls): FrameSocket {
  // A stored log may have invalid addresses, which its writer did not validate. As a URL, `db?1:7201` would
  // connect to port 80 of `db`.
  const problem = hostPortProblem(address);
  if (problem !== undefined) throw new SyntaxError(problem);
  const url = `${pem === undefined ? 'ws' : 'wss'}://${address}/`;
  const options = {
    ...withVerification(pem),
    perMessageDeflate: false,
    maxPayload: PEER_LIMITS.maxFrameBytes,
    handshakeTimeout: PEER_LIMITS.handshakeTimeoutMs,
    followRedirects: false,
    lookup: queuedLookup,
    // Use a zero WebSocket mask. Masking protects proxies from scripts in web pages, and between nodes would only cost
    // a pass over every byte.
    generateMask: (mask: Buffer) => mask.fill(0),
  };
  return directWebSocket(url, () => new WebSocket(url, options)).on('error', (error) => {
    error.message = explanationOf(error, pem) ?? error.message;
  });
}

/**
 * Resolves to whether a server at `host:port` answers a TLS handshake, with whatever certificate. No data is sent.
 * Never rejects, and gives up after `PEER_LIMITS.handshakeTimeoutMs` of silence.
 */
export function speaksTls(address: string): Promise<boolean> {
  const { connect } = process.getBuiltinModule('node:tls');
  return new Promise((resolve) => {
    const socket = directSocket(() =>
      connect({ ...splitHostPort(address), lookup: queuedLookup, rejectUnauthorized: false }),
    );
    const end = (isTls: boolean): void => {
      resolve(isTls);
      socket.destroy();
    };
    socket.setTimeout(PEER_LIMITS.handshakeTimeoutMs, () => end(false));
    socket.on('secureConnect', () => end(true));
    socket.on('error', (error) => end(tlsFailureOf(error) === 'alert' || tlsFailureOf(error) === 'certificate'));
    socket.on('close', () => end(false));
  });
}

function explanationOf(error: Error, pem: Pem | SecretTls | undefined): string | undefined {
  if (pem !== undefined && 'servername' in pem) return tlsProblem(error, '', pem);
  const failure = tlsFailureOf(error);
  if (pem === undefined && failure === 'hang-up')
    return `${error.message} (that node may have stopped or paused. If it uses TLS for peers, ${ALL_OR_NONE})`;
  // With TLS 1.3, a certificate is refused after the handshake, and often this node only sees the connection end.
  if (pem !== undefined && (failure === 'hang-up' || failure === 'reset'))
    return `${error.message} (that node may have stopped or paused, or may not accept the certificate of this one)`;
  return failure === 'not-tls' ? `that node does not use TLS for peers: ${ALL_OR_NONE}` : undefined;
}
