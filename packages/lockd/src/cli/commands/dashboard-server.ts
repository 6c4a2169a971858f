import { createHash, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import {
  type ClientMessage,
  jsonCodec,
  ProtocolError,
  parseClientMessage,
  REQUEST,
  SUBPROTOCOL_JSON,
  TYPE,
} from '@lockd/client/protocol';
import { isLoopback } from '../../config/addresses.ts';
import { COMMAND_PAGE } from '../../dashboard/page.ts';
import type { SocketRequest } from '../../gateway/authentication.ts';
import { Connection } from '../../gateway/connection.ts';
import { refuseUnlessRead, reply, replyWithPage } from '../../gateway/http/pages.ts';
import { Listener } from '../../gateway/listener.ts';
import type { Clock } from '../../support/clock.ts';
import type { FrameSocket } from '../../support/frame-socket.ts';
import { detailsOf } from '../../support/node-connection.ts';
import type { ClusterReader } from '../client/cluster-reader.ts';

export const DASHBOARD_LIMITS = {
  /** Enough for the dashboard's largest request, which contains two lock names. */
  maxFrameBytes: 65_536,
  maxConnections: 64,
  /**
   * Extra connections beyond `maxConnections`. New ones evict old ones, so idle connections cannot lock the user out.
   */
  maxOverflow: 16,
  /** Limit per connection. A dashboard view has at most three requests pending. */
  maxPendingRequests: 32,
  helloTimeoutMs: 5000,
} as const;

/**
 * The only requests that are forwarded to the cluster. The command's credential may allow much more, so never add
 * `admin` or a request that uses a session.
 */
const READS: ReadonlySet<ClientMessage[0]> = new Set([
  'status',
  'inspect',
  'list',
  'sessions',
  'top',
  'history',
  'search-history',
]);

export interface DashboardOptions {
  /** 0 selects a free port. */
  readonly port: number;
  /** The random key that the dashboard page must send as its credentials. */
  readonly key: string;
  readonly reader: Pick<ClusterReader, 'status' | 'read'>;
  readonly clock: Clock;
}

/**
 * Serves the dashboard page on loopback, and forwards its read requests. The HTML contains no data, so only the
 * WebSocket requires the key.
 */
export function serveDashboard(options: DashboardOptions): Promise<Listener> {
  return Listener.open({
    address: { host: '127.0.0.1', port: options.port },
    what: 'the dashboard',
    maxPayloadBytes: DASHBOARD_LIMITS.maxFrameBytes,
    maxConnections: DASHBOARD_LIMITS.maxConnections,
    maxOverflow: DASHBOARD_LIMITS.maxOverflow,
    requestTimeoutMs: DASHBOARD_LIMITS.helloTimeoutMs,
    chooseProtocol: (offered) => (offered.has(SUBPROTOCOL_JSON) ? SUBPROTOCOL_JSON : undefined),
    onRequest,
    onSocket: (socket, sender) => accept(socket, sender, options),
  });
}

function onRequest(request: IncomingMessage, response: ServerResponse, sender: SocketRequest): void {
  const problem = senderProblem(sender);
  if (problem !== undefined) reply(response, 403, `${problem}\n`);
  else if (request.url?.split('?', 1)[0] !== '/') reply(response, 404, 'the dashboard is at /\n');
  else if (!refuseUnlessRead(request, response)) replyWithPage(response, COMMAND_PAGE);
}

/**
 * Returns why a request is refused, or undefined. The Host header must be a loopback address, to prevent DNS rebinding.
 * Its port is not checked, because a tunnel may use another port.
 */
function senderProblem({ host = '', origin }: SocketRequest): string | undefined {
  if (!isLoopback(host.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1')))
    return 'open the dashboard at 127.0.0.1 or localhost. From another machine, forward its port';
  return origin === undefined || origin === `http://${host}`
    ? undefined
    : 'the dashboard does not accept cross-origin requests';
}

function accept(socket: FrameSocket, sender: SocketRequest, options: DashboardOptions): void {
  const { clock, key } = options;
  const cancel = clock.after(DASHBOARD_LIMITS.helloTimeoutMs, () => connection.cut());
  const connection: Connection = new Connection(socket, jsonCodec, cancel, {
    onFrame: (_, messages) => {
      for (const raw of messages) {
        if (connection.isClosed) return;
        const message = parseClientMessage(raw);
        if (connection.state === 'open') {
          if (message === undefined || !READS.has(message[TYPE]))
            throw new ProtocolError(`lockd dashboard forwards only these requests: ${[...READS].join(', ')}`);
          void forward(message, connection, options.reader);
        } else if (message?.[TYPE] !== 'hello')
          throw new ProtocolError('the first message of a connection must be hello');
        else if (isKey(message[REQUEST.hello.hello].credentials ?? '', key)) connection.open();
        else connection.fail('LOCKD_UNAUTHORIZED', 'this is not the key that lockd dashboard has printed');
      }
    },
    onOutgoing: () => clock.endOfTurn(() => connection.flush()),
    onClosed: () => {},
  });
  const problem = senderProblem(sender);
  if (problem !== undefined) connection.fail('LOCKD_PROTOCOL', problem);
}

/**
 * Forwards a read request to the cluster. Never rejects. A failure is sent as an error of that request, because the
 * page treats an error of the connection as a wrong key.
 */
async function forward(message: ClientMessage, to: Connection, reader: DashboardOptions['reader']): Promise<void> {
  const id = message[REQUEST.status.id] as number;
  if (to.requestCount >= DASHBOARD_LIMITS.maxPendingRequests) {
    to.sendError(0, id, 'LOCKD_OVERLOADED', 'too many requests are pending', 'not-applied', true);
    return;
  }
  to.requestCount++;
  try {
    const withId = (own: number): ClientMessage =>
      (message as readonly unknown[]).with(REQUEST.status.id, own) as unknown as ClientMessage;
    const value = await (message[TYPE] === 'status' ? reader.status() : reader.read(withId));
    to.send(['result', id, value]);
  } catch (error) {
    to.sendError(0, id, detailsOf(error).code ?? 'LOCKD_NO_QUORUM', (error as Error).message, 'not-applied', true);
  } finally {
    to.requestCount--;
  }
}

/** Compares in constant time, so that timing reveals nothing about the key. */
function isKey(given: string, key: string): boolean {
  const digest = (text: string): Buffer => createHash('sha256').update(text).digest();
  return timingSafeEqual(digest(given.trim()), digest(key));
}
