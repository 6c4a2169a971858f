import { randomBytes } from 'node:crypto';
import { LIMITS, msgpackCodec, OPERATION, type RawMessage, REPLY, TYPE } from '@lockd/client/protocol';
import { RawClient } from '@lockd/testkit/raw-client';

/** The session TTL. It is long enough that no session needs a renewal during a measurement. */
const TTL_MS = 3_600_000;
const OPERATIONS_PER_FRAME = 1000;
const FRAME_BYTES = 3_000_000;
/** The reply types that carry the session ID and sequence number at the same array positions as the request does. */
const ANSWERS: ReadonlySet<string> = new Set(['ok', 'error', 'granted', 'waiting', 'ended']);

/** A protocol request without its header fields: session ID, sequence number (`seq`) and acknowledgment (`acked`). */
export type Operation = readonly [type: string, ...args: unknown[]];

export interface ProtocolSession {
  readonly id: number;
  readonly nonce: string;
  connection: RawClient;
  epoch: number;
  seq: number;
  /** Whether the session acknowledges responses. If false, the node must retain every response for possible retries. */
  acknowledges: boolean;
}

/**
 * A client that uses the wire protocol directly instead of the SDK, so that it can send large batches of requests for
 * many sessions. Calls must not overlap.
 */
export class ProtocolClient {
  /** Code and message of the first error that ended a call early. */
  refusal: string | undefined;
  readonly #endpoint: string;
  readonly #groups: ProtocolSession[][] = [];

  constructor(endpoint: string) {
    this.#endpoint = endpoint;
  }

  /** Opens `count` sessions on new connections. Returns fewer if the node refuses to open more. */
  async open(count: number, metadata: object | null = null): Promise<ProtocolSession[]> {
    const opened: ProtocolSession[] = [];
    while (opened.length < count) {
      const connection = await connectRaw(this.#endpoint);
      const length = Math.min(count - opened.length, LIMITS.maxSessionsPerConnection);
      const nonces = Array.from({ length }, () => randomBytes(16).toString('hex'));
      const { index } = connection.welcome;
      const opens = nonces.map((nonce, place) => ['open', place + 1, nonce, TTL_MS, index, { metadata }]);
      const answers = await collect(connection, opens, ['opened', 'error']);
      const group = answers
        .filter(([type]) => type === 'opened')
        .map((opened) => {
          const nonce = nonces[(opened[REPLY.opened.id] as number) - 1] as string;
          return {
            id: opened[REPLY.opened.session] as number,
            nonce,
            connection,
            epoch: 1,
            seq: 0,
            acknowledges: true,
          };
        });
      if (group.length === 0) {
        this.refusal ??= errorText(answers[0]);
        connection.close();
        break;
      }
      this.#groups.push(group);
      opened.push(...group);
    }
    return opened;
  }

  /**
   * Sends `count` operations in large frames, and stops early if the node refuses every operation of a frame. Returns
   * the sequence numbers of the accepted operations.
   */
  async send(session: ProtocolSession, count: number, operationAt: (place: number) => Operation): Promise<number[]> {
    const accepted: number[] = [];
    if (count === 0) return accepted;
    const perFrame = Math.min(OPERATIONS_PER_FRAME, Math.floor(FRAME_BYTES / bytesOf(operationAt(count - 1))));
    for (let from = 0; from < count; from += perFrame) {
      const before = session.seq;
      const frame = Array.from({ length: Math.min(perFrame, count - from) }, (_, place) =>
        numbered(session, before, operationAt(from + place)),
      );
      const refusals = new Map<unknown, RawMessage>();
      const unanswered = new Set(frame.map((message) => message[OPERATION.seq]));
      await session.connection.exchange<void>(frame, (message, done) => {
        const seq = message[OPERATION.seq];
        if (!ANSWERS.has(message[TYPE]) || message[OPERATION.session] !== session.id || !unanswered.delete(seq)) return;
        if (message[TYPE] === 'error' && message[REPLY.error.code] !== 'LOCKD_BUSY') refusals.set(seq, message);
        if (unanswered.size === 0) done();
      });
      for (let seq = before + 1; seq <= session.seq; seq++) if (!refusals.has(seq)) accepted.push(seq);
      if (refusals.size < frame.length) continue;
      this.refusal ??= errorText(refusals.get(session.seq));
      break;
    }
    return accepted;
  }

  /** Sends one operation for each session. Returns how many the node accepted. */
  async sendToAll(operationOf: (session: ProtocolSession) => Operation): Promise<number> {
    let accepted = 0;
    for (const group of this.#groups) {
      const frame = group.map((session) => numbered(session, session.seq, operationOf(session)));
      const answers = await collect(connectionOf(group), frame, ['ok', 'granted', 'error']);
      accepted += answers.filter(([type]) => type !== 'error').length;
    }
    return accepted;
  }

  /** Queries the state of lock requests by their IDs, as a reconnecting client does. `times` repeats the query. */
  async ask(session: ProtocolSession, handles: readonly number[], times: number): Promise<void> {
    const ask = ['ask', session.id, handles.slice(0, LIMITS.maxHandlesPerAsk)];
    await collect(
      session.connection,
      Array.from({ length: times }, () => ask),
      ['requests'],
    );
  }

  /**
   * Sends `times` read requests in one frame. `read` is a request, such as `['inspect', name]`, or a function that
   * returns the request for each position.
   */
  async read(read: Operation | ((place: number) => Operation), times: number): Promise<void> {
    const connection = await connectRaw(this.#endpoint);
    const reads = Array.from({ length: times }, (_, place) => {
      const [type, ...args] = typeof read === 'function' ? read(place) : read;
      return [type, place + 1, ...args];
    });
    await collect(connection, reads, ['result', 'error']).finally(() => connection.close());
  }

  disconnect(): void {
    for (const group of this.#groups) connectionOf(group).close();
  }

  /** Resumes all sessions on new connections. With `only`, resumes just the sessions that share its connection. */
  async reconnect(only?: ProtocolSession): Promise<void> {
    for (const group of this.#groups) {
      if (only !== undefined && !group.includes(only)) continue;
      const connection = await connectRaw(this.#endpoint);
      const attaches = group.map((session, place) => ['attach', place + 1, session.id, session.nonce, ++session.epoch]);
      for (const session of group) session.connection = connection;
      await collect(connection, attaches, ['attached', 'error']);
    }
  }

  /** Closes all sessions, which releases their locks. */
  async closeSessions(): Promise<void> {
    await this.sendToAll(() => ['close']);
    this.disconnect();
    this.#groups.length = 0;
  }
}

function connectionOf(group: readonly ProtocolSession[]): RawClient {
  return (group[0] as ProtocolSession).connection;
}

function numbered(session: ProtocolSession, answered: number, [type, ...args]: Operation): unknown[] {
  const acked = session.acknowledges || type === 'close' ? answered : 0;
  return [type, session.id, ++session.seq, acked, ...args];
}

/** Sends a frame of requests, and resolves to the responses of the given types once there is one per request. */
function collect(
  connection: RawClient,
  frame: readonly (readonly unknown[])[],
  types: readonly string[],
): Promise<RawMessage[]> {
  const answers: RawMessage[] = [];
  return connection.exchange(frame, (message, done) => {
    if (types.includes(message[TYPE]) && answers.push(message) === frame.length) done(answers);
  });
}

function bytesOf(operation: Operation): number {
  return Buffer.byteLength(JSON.stringify(operation));
}

function errorText(error: RawMessage | undefined): string {
  return `${String(error?.[REPLY.error.code])}: ${String(error?.[REPLY.error.message])}`;
}

/**
 * Opens a protocol connection with MessagePack, as the SDK does. Requests have no timeout, because some benchmarks
 * block a node for a long time.
 */
function connectRaw(endpoint: string): Promise<RawClient> {
  return RawClient.connect(
    endpoint,
    { client: 'lockd bench' },
    { subprotocol: msgpackCodec.subprotocol, timeoutMs: Infinity },
  );
}
