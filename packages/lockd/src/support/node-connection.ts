import type { Agent } from 'node:http';
import { directWebSocket, type PemParts, withVerification } from '@lockd/client/node';
import { addressFailure, type HttpHeaders, tlsProblem, upgradeProblem } from '@lockd/client/portable';
import {
  type AdminAnswer,
  type ClientMessage,
  type Member,
  type NodeStatus,
  SUBPROTOCOL_JSON,
  type Welcome,
} from '@lockd/client/protocol';
import { WebSocket } from 'ws';
import { type Clock, pause } from './clock.ts';
import { type FailureDetails, RequestConnection, RequestFailure } from './request-connection.ts';

/** The credentials and TLS settings of a connection. */
export interface Access {
  readonly credentials: string | undefined;
  /** The file that `credentials` came from. A command that runs for long reads it again for each connection. */
  readonly credentialsFile?: string | undefined;
  /** The expected cluster ID. Nodes of another cluster refuse the connection. Undefined accepts any cluster. */
  readonly clusterId?: string | undefined;
  readonly headers?: HttpHeaders | undefined;
  /** Opens the connection, if that may take another route than TCP. */
  readonly agent?: Agent | undefined;
  /** Whether to bypass the process's HTTP mocks and proxy agents. Default false. */
  readonly isDirect?: boolean;
  /** PEM contents, from a secret or from files, which each connection reads again. Without `ca`, the default CAs of Node.js are trusted. */
  readonly tls: PemParts<string> | undefined;
}

export type NodeAnswer =
  | { readonly isReachable: true; readonly welcome: Welcome; readonly status: NodeStatus }
  | ({ readonly isReachable: false; readonly reason: string } & FailureDetails);

const CONNECT_TIMEOUT_MS = 2000;
/** Longer than the node's own timeout for an admin request. */
const ADMIN_TIMEOUT_MS = 20_000;
/** A node with too many connections may close one before it has responded, so a reset is retried. */
const STATUS_ATTEMPTS = 4;
const RETRY_MS = 50;

/** A connection to one particular node, for requests that need no session. */
export class NodeConnection extends RequestConnection {
  constructor(url: string, access: Access, clock: Clock, connectTimeoutMs: number = CONNECT_TIMEOUT_MS) {
    super({
      clock,
      dial: () => dialNode(url, access),
      hello: { client: 'lockd-cli', credentials: access.credentials ?? null, clusterId: access.clusterId ?? null },
      connectTimeoutMs,
      invalidResponse: 'the server at this address is not a lockd node',
      describeClose: (reason) => reason || 'the node closed the connection',
      describeError: (error) => failureOf(error, url, access.tls),
    });
  }

  /** Client addresses of the members, as the node reports them. Empty until its `welcome` has arrived. */
  get memberUrls(): readonly string[] {
    const members: unknown = this.welcome?.members;
    return Array.isArray(members) ? members.filter(isMember).flatMap(({ client }) => client ?? []) : [];
  }

  /** ID of the node's cluster. Undefined if it has none, and until its `welcome` has arrived. */
  get clusterId(): string | undefined {
    const clusterId: unknown = this.welcome?.clusterId;
    return typeof clusterId === 'string' && clusterId !== '' ? clusterId : undefined;
  }

  /** Sends an admin request. Resolves to the response, even a refusal. */
  admin(op: string, args: Readonly<Record<string, unknown>>): Promise<AdminAnswer> {
    return this.sendAdmin(op, args, ADMIN_TIMEOUT_MS);
  }

  /** Sends a request that is answered with a map, an array or null. */
  query(build: (id: number) => ClientMessage, timeoutMs: number): Promise<object | null> {
    const isValid = (value: unknown): value is object | null => this.welcome !== undefined && typeof value === 'object';
    return this.send(build, timeoutMs, isValid);
  }

  /** Requests the node's status. `timeoutMs` includes the time to connect. Never rejects. */
  async status(timeoutMs: number): Promise<NodeAnswer> {
    const isValid = (value: unknown): value is NodeStatus => this.welcome !== undefined && isStatus(value);
    try {
      const status = await this.send((id) => ['status', id], timeoutMs, isValid);
      return { isReachable: true, welcome: this.welcome as Welcome, status };
    } catch (error) {
      return { isReachable: false, reason: reasonOf(error), ...detailsOf(error) };
    }
  }
}

/** Requests the status of one node. Resolves within `timeoutMs`, even if the node is unreachable. */
export async function askNode(url: string, access: Access, timeoutMs: number, clock: Clock): Promise<NodeAnswer> {
  const deadlineMs = clock.nowMs() + timeoutMs;
  for (let attempt = 1; ; attempt++) {
    const leftMs = Math.max(1, deadlineMs - clock.nowMs());
    const connection = new NodeConnection(url, access, clock, leftMs);
    const answer = await connection.status(leftMs);
    connection.close();
    const isLast = attempt === STATUS_ATTEMPTS || clock.nowMs() + RETRY_MS >= deadlineMs;
    if (answer.isReachable || answer.isReset !== true || isLast) return answer;
    await pause(RETRY_MS);
  }
}

/** Returns the details of a failed request. Other errors have none. */
export function detailsOf(error: unknown): FailureDetails {
  return error instanceof RequestFailure ? error.details : {};
}

/** Describes an error for the output, with the code if a node sent one. */
export function reasonOf(error: unknown): string {
  const { code } = detailsOf(error);
  return `${code === undefined ? '' : `${code}: `}${(error as Error).message}`;
}

function dialNode(url: string, { tls, agent, headers = {}, isDirect = false }: Access): WebSocket {
  try {
    const create = (): WebSocket =>
      new WebSocket(url, SUBPROTOCOL_JSON, { perMessageDeflate: false, headers, agent, ...withVerification(tls) });
    const socket = isDirect ? directWebSocket(url, create) : create();
    return socket.on('unexpected-response', (_request, { statusCode = 0, headers: { location } }) =>
      socket.emit('error', new Error(upgradeProblem(statusCode, location))),
    );
  } catch (error) {
    throw new Error(addressFailure(error, url), { cause: error });
  }
}

function failureOf({ code, message }: NodeJS.ErrnoException, url: string, tls: Access['tls']): RequestFailure {
  if (code === 'ENOTFOUND') return new RequestFailure('no such host');
  const problem = tlsProblem({ code, message }, url, tls);
  const [isReset, mayBeNode] = [code === 'ECONNRESET', problem !== undefined];
  const details = { isReset, mayBeNode, mayNeedTls: isReset && mayBeNode };
  return new RequestFailure(problem ?? (message === '' ? (code ?? 'cannot connect') : message), details);
}

/** Validates the fields that commands depend on. */
function isStatus(value: unknown): value is NodeStatus {
  const { name, members } = (value ?? {}) as Partial<Record<keyof NodeStatus, unknown>>;
  return typeof name === 'string' && Array.isArray(members) && members.every(isMember);
}

function isMember(value: unknown): value is Member {
  const { name, client } = (value ?? {}) as Partial<Record<keyof Member, unknown>>;
  return typeof name === 'string' && (client === null || typeof client === 'string');
}
