import { randomBytes } from 'node:crypto';
import { LIMITS, msgpackCodec, REPLY, type ServerMessage, TYPE } from '@lockd/client/protocol';
import { RawClient } from '@lockd/testkit/raw-client';
import { after } from '../clock.ts';

const TTL_MS = 3_600_000;
/** How many acquires of one session may be without an answer. */
const IN_FLIGHT = 500;
const RETRY_MS = 200;
const SESSION_LOCKS = 150_000;

/**
 * Acquires many locks and keeps them. It uses the wire protocol directly, because a million SDK lock objects would need
 * more memory than the cluster.
 */
export class Holder {
  readonly #connections: RawClient[] = [];

  /** Resolves when all locks are granted. */
  async hold(endpoint: string, count: number, onProgress: (held: number) => void): Promise<void> {
    let held = 0;
    const sessions: Promise<void>[] = [];
    for (let from = 0; from < count; from += SESSION_LOCKS) {
      const until = Math.min(count, from + SESSION_LOCKS);
      sessions.push(
        this.#session(endpoint, from, until, () => {
          held++;
          if (held % 100_000 === 0) onProgress(held);
        }),
      );
    }
    await Promise.all(sessions);
  }

  close(): void {
    for (const connection of this.#connections) connection.close();
  }

  async #session(endpoint: string, from: number, until: number, onGrant: () => void): Promise<void> {
    const connection = await RawClient.connect(
      endpoint,
      { client: 'operations holder' },
      { subprotocol: msgpackCodec.subprotocol },
    );
    this.#connections.push(connection);
    let session = 0;
    let seq = 0;
    let answered = 0;
    let epoch = 1;
    const nonce = randomBytes(16).toString('hex');
    let total = until - from;
    const send = (messages: readonly unknown[][]): void => {
      if (messages.length > 0) connection.send(...messages);
    };
    const open = (): unknown[] => ['open', 1, nonce, TTL_MS, connection.welcome.index, null];
    const attach = (): unknown[] => ['attach', 2, session, nonce, ++epoch];
    const acquire = (number: number): unknown[] => [
      'acquire',
      session,
      number,
      answered,
      `held:${from}:${number}`,
      0,
      null,
      null,
    ];
    const fill = (): void => {
      const messages: unknown[][] = [];
      while (seq < total && seq - answered < Math.min(IN_FLIGHT, LIMITS.window)) messages.push(acquire(++seq));
      send(messages);
    };
    await connection.exchange<void>([open()], (raw, resolve, reject) => {
      const message = raw as unknown as ServerMessage;
      if (message[TYPE] === 'opened') {
        session = message[REPLY.opened.session];
        fill();
      } else if (message[TYPE] === 'reattach') {
        // The leader has changed. Attach the session again; the unanswered requests are resent after that.
        send([attach()]);
      } else if (message[TYPE] === 'attached') {
        send(Array.from({ length: seq - answered }, (_, at) => acquire(answered + 1 + at)));
      } else if (message[TYPE] === 'granted') {
        // Ignore a duplicate response. Responses arrive in request order, so only the next sequence number is new.
        if (message[REPLY.granted.handle] !== answered + 1) return;
        answered++;
        onGrant();
        if (answered === total) resolve();
        else if (seq - answered < IN_FLIGHT / 2) fill();
      } else if (message[TYPE] !== 'error') {
        return;
      } else if (message[REPLY.error.retryable] && message[REPLY.error.session] === 0) {
        // There is no leader at the moment, so the request to open or reattach the session had no effect. Retry it.
        const again = session === 0 ? open() : attach();
        after(RETRY_MS, () => send([again]));
      } else if (message[REPLY.error.retryable] && message[REPLY.error.number] === answered + 1) {
        // The operation was refused, but its sequence number is consumed.
        answered++;
        total++;
        fill();
      } else {
        reject(new Error(JSON.stringify(message)));
      }
    });
  }
}
