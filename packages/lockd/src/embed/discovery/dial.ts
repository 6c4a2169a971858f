import { directWebSocket, type SecretTls, tlsFailureOf } from '@lockd/client/node';
import { tlsProblem } from '@lockd/client/portable';
import { WebSocket } from 'ws';
import { queuedLookup } from '../../peers/dial.ts';
import { HANDSHAKE_FAILED, OTHER_SECRET } from './control-connection.ts';
import { SUBPROTOCOL_CONTROL } from './protocol.ts';

const MAX_FRAME_BYTES = 1024 * 1024;

/** Starts a control connection to the instance at a client URL. */
export function dialControl(client: string, tls: SecretTls): WebSocket {
  const options = { ...tls, perMessageDeflate: false, maxPayload: MAX_FRAME_BYTES, lookup: queuedLookup };
  return directWebSocket(client, () => new WebSocket(client, SUBPROTOCOL_CONTROL, options)).on('error', (error) => {
    // A standalone node accepts no control connection, which ws reports only in its message.
    const problem = /subprotocol/.test(error.message)
      ? 'it is a standalone node, not an embedded instance'
      : tlsProblem(error, client, tls);
    const code = tlsFailureOf(error) === 'unknown-ca' ? OTHER_SECRET : HANDSHAKE_FAILED;
    if (problem !== undefined) Object.assign(error, { message: problem, code });
  });
}
