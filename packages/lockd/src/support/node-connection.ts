/** Requests to one particular node. The SDK cannot make these, because it fails over to other nodes. */
import {
  type AdminAnswer,
  addressFailure,
  type ClientMessage,
  type HttpHeaders,
  type Member,
  type NodeStatus,
  REPLY,
  SUBPROTOCOL_JSON,
  TYPE,
  tlsProblem,
  upgradeProblem,
  type Welcome,
} from '@lockd/client/protocol';
import { type RawData, WebSocket } from 'ws';
import { type Clock, pause, realClock } from './clock.ts';

/** The credentials and TLS settings of a connection. */
export interface Access {
  readonly credentials: string | undefined;
  /** The file that `credentials` came from. A command that runs for long reads it again for each connection. */
  readonly credentialsFile?: string | undefined;
  /** Nodes of another cluster refuse this id. Undefined if any cluster will do. */
  readonly clusterId?: string | undefined;
  readonly headers?: HttpHeaders | undefined;
  /** PEM contents, from files or from a secret. Without `ca`, the default CAs of Node.js are trusted. */
  readonly tls: { readonly ca?: string; readonly cert?: string; readonly key?: string } | undefined;
}

interface FailureDetails {
  /** Whether the connection closed without a reason. */
  readonly isReset?: boolean;
  /** Whether the server may be a node, although it returned no status: it refused the request, or uses TLS. */
  readonly mayBeNode?: boolean;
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

const NOT_A_NODE = 'the server at this address is not a lockd node';

class ConnectionFailure extends Error {
  readonly details: FailureDetails;

  constructor(reason: string, details: FailureDetails = {}) {
    super(reason);
    this.details = details;
  }
}

/** A connection to one node, for one request at a time. Any server may listen at the address, so responses are validated. */
export class NodeConnection {
  readonly #socket: WebSocket;
  readonly #clock: Clock;
  #welcome: Welcome | undefined;
  #isOpen = false;
  /** Id of the pending request, or of the next one. */
  #id = 1;
  /** The response with that id. A server that is not a node may send it before the request. */
  #result: { readonly value: unknown } | undefined;
  #failure: ConnectionFailure | undefined;
  #onChange: () => void = () => {};

  /** Starts to connect. Throws if `url` is not a WebSocket URL. */
  constructor(url: string, { credentials, clusterId, tls, headers = {} }: Access, clock: Clock = realClock) {
    this.#clock = clock;
    try {
      this.#socket = new WebSocket(url, SUBPROTOCOL_JSON, { perMessageDeflate: false, headers, ...tls });
    } catch (error) {
      throw new ConnectionFailure(addressFailure(error, url));
    }
    this.#socket.on('open', () => {
      const hello = { version: 1, client: 'lockd-cli', credentials: credentials ?? null, clusterId: clusterId ?? null };
      this.#socket.send(JSON.stringify([['hello', hello]]));
      this.#isOpen = true;
      this.#onChange();
    });
    this.#socket.on('message', (data, isBinary) => {
      for (const message of isBinary ? [] : messagesIn(data)) this.#onMessage(message);
    });
    this.#socket.on('unexpected-response', (_request, response) =>
      this.#fail(upgradeProblem(response.statusCode ?? 0, response.headers.location)),
    );
    this.#socket.on('error', (error: NodeJS.ErrnoException) =>
      this.#fail(reasonOf(error, url, tls), {
        isReset: error.code === 'ECONNRESET',
        mayBeNode: tlsProblem(error.message, url) !== undefined,
      }),
    );
    this.#socket.on('close', (_code, reason) =>
      this.#fail(reason.toString() || 'the node closed the connection', {
        isReset: reason.length === 0,
        mayBeNode: this.#welcome !== undefined || reason.length > 0,
      }),
    );
  }

  /** Resolves when the connection is open. Rejects with the reason if it fails. */
  static async open(url: string, access: Access): Promise<NodeConnection> {
    const connection = new NodeConnection(url, access);
    await connection.#within(CONNECT_TIMEOUT_MS, () => connection.#until(() => connection.#isOpen));
    return connection;
  }

  /** Client addresses of the members, as the node reports them. Empty until its `welcome` has arrived. */
  get memberUrls(): readonly string[] {
    const members: unknown = this.#welcome?.members;
    return Array.isArray(members) ? members.filter(isMember).flatMap(({ client }) => client ?? []) : [];
  }

  /** ID of the node's cluster. Undefined if it has none, and until its `welcome` has arrived. */
  get clusterId(): string | undefined {
    const clusterId: unknown = this.#welcome?.clusterId;
    return typeof clusterId === 'string' && clusterId !== '' ? clusterId : undefined;
  }

  /** Sends an admin request. Resolves to the response, even a refusal. Rejects if the connection fails. */
  async admin(op: string, args: Readonly<Record<string, unknown>>): Promise<AdminAnswer> {
    const answer = await this.#request(['admin', this.#id, op, args], ADMIN_TIMEOUT_MS);
    if (typeof (answer as Partial<AdminAnswer> | null | undefined)?.ok !== 'boolean')
      throw new ConnectionFailure(NOT_A_NODE);
    return answer as AdminAnswer;
  }

  /** Sends a request that is answered with a map or null. Rejects if it is refused, or if the connection fails. */
  async query(build: (id: number) => ClientMessage, timeoutMs: number): Promise<object | null> {
    const value = await this.#request(build(this.#id), timeoutMs);
    if (this.#welcome === undefined || typeof value !== 'object') throw new ConnectionFailure(NOT_A_NODE);
    return value;
  }

  /** Requests the node's status. `timeoutMs` includes the time to connect. Rejects if the connection fails. */
  async status(timeoutMs: number): Promise<{ readonly welcome: Welcome; readonly status: NodeStatus }> {
    const status = await this.#request(['status', this.#id], timeoutMs);
    if (this.#welcome === undefined || !isStatus(status)) throw new ConnectionFailure(NOT_A_NODE);
    return { welcome: this.#welcome, status };
  }

  /** Closes the connection. A pending request rejects. */
  close(): void {
    this.#socket.terminate();
  }

  #request(message: ClientMessage, timeoutMs: number): Promise<unknown> {
    return this.#within(timeoutMs, async () => {
      await this.#until(() => this.#isOpen);
      this.#socket.send(JSON.stringify([message]));
      await this.#until(() => this.#result !== undefined);
      const value = this.#result?.value;
      this.#result = undefined;
      this.#id += 1;
      return value;
    });
  }

  /** Fails the connection if `work` takes longer than `timeoutMs`. */
  async #within<Value>(timeoutMs: number, work: () => Promise<Value>): Promise<Value> {
    const cancel = this.#clock.after(timeoutMs, () => this.#fail(`no response within ${timeoutMs} ms`));
    try {
      return await work();
    } finally {
      cancel();
    }
  }

  /** Resolves when `condition` holds. Rejects if the connection fails first. */
  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) {
      if (this.#failure !== undefined) throw this.#failure;
      await new Promise<void>((resolve) => {
        this.#onChange = resolve;
      });
    }
  }

  #onMessage(message: readonly unknown[]): void {
    const type = message[TYPE];
    if (type === 'welcome') this.#welcome = message[REPLY.welcome.welcome] as Welcome;
    else if (type === 'error')
      this.#fail(`${String(message[REPLY.error.code])}: ${String(message[REPLY.error.message])}`, { mayBeNode: true });
    else if (type === 'result' && message[REPLY.result.id] === this.#id) {
      this.#result = { value: message[REPLY.result.value] };
      this.#onChange();
    }
  }

  #fail(reason: string, details?: FailureDetails): void {
    this.#failure ??= new ConnectionFailure(reason, details);
    this.#onChange();
    this.#socket.terminate();
  }
}

/** Requests the status of one node. Resolves within `timeoutMs`, even if the node is unreachable. */
export async function askNode(url: string, access: Access, timeoutMs: number, clock: Clock): Promise<NodeAnswer> {
  const deadlineMs = clock.nowMs() + timeoutMs;
  for (let attempt = 1; ; attempt++) {
    let connection: NodeConnection | undefined;
    try {
      const leftMs = Math.max(1, deadlineMs - clock.nowMs());
      connection = new NodeConnection(url, access, clock);
      return { isReachable: true, ...(await connection.status(leftMs)) };
    } catch (error) {
      if (!(error instanceof ConnectionFailure)) throw error;
      const isLast = attempt === STATUS_ATTEMPTS || clock.nowMs() + RETRY_MS >= deadlineMs;
      if (error.details.isReset !== true || isLast)
        return { isReachable: false, reason: error.message, ...error.details };
    } finally {
      connection?.close();
    }
    await pause(RETRY_MS);
  }
}

/** Returns the messages in a frame, or none if the frame is malformed. */
function messagesIn(data: RawData): readonly (readonly unknown[])[] {
  try {
    const frame: unknown = JSON.parse((data as Buffer).toString());
    return Array.isArray(frame) ? frame.filter((message: unknown) => Array.isArray(message)) : [];
  } catch {
    return [];
  }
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

function reasonOf({ code, message }: NodeJS.ErrnoException, url: string, tls: Access['tls']): string {
  if (code === 'ECONNREFUSED') return 'connection refused';
  if (code === 'ENOTFOUND') return 'no such host';
  return tlsProblem(message, url, tls) ?? (message === '' ? (code ?? 'cannot connect') : message);
}
