import { type AdminAnswer, addressFailure } from '@lockd/client/protocol';
import type { WebSocket } from 'ws';
import { realClock } from '../../support/clock.ts';
import { type Access, openTo } from './access.ts';
import { isMember, messagesIn, NO_NODE } from './node-client.ts';

const CONNECT_TIMEOUT_MS = 2000;
/** Time to wait for a node's answer. It is longer than the node itself tries (OPERATION_LIMITS.timeoutMs). */
const ANSWER_TIMEOUT_MS = 20_000;

/** A connection to one node, for several requests of an operator, one after the other. */
export class AdminConnection {
  /** Client addresses of the members, as the node gives them. Empty until it has said something. */
  members: readonly string[] = [];
  readonly #socket: WebSocket;
  /** Number of the next request, or of the one that is under way. */
  #id = 1;
  /** The answer to that request. A server that is no node may give one before it is asked. */
  #answer: AdminAnswer | Error | undefined;
  /** Why the connection has ended. */
  #failure: Error | undefined;
  /** Called when one of these two is set. */
  #onNews: () => void = () => {};

  private constructor(socket: WebSocket) {
    this.#socket = socket;
    socket.on('error', (error) => this.#fail(error.message === '' ? 'cannot connect' : error.message));
    socket.on('close', (_code, reason) => this.#fail(reason.toString() || 'the node closed the connection'));
    socket.on('message', (data, isBinary) => {
      for (const message of messagesIn(data, isBinary)) {
        if (message[0] === 'welcome') this.members = addressesIn(message[1]);
        else if (message[0] === 'error') this.#fail(`${String(message[3])}: ${String(message[4])}`);
        else if (message[0] === 'result' && message[1] === this.#id) {
          this.#answer = isAnswer(message[2]) ? message[2] : new Error(NO_NODE);
          this.#onNews();
        }
      }
    });
  }

  /** Connects to one node. Rejects with an error whose message says why that node cannot be asked. */
  static async open(url: string, access: Access): Promise<AdminConnection> {
    let socket: WebSocket;
    try {
      socket = openTo(url, access);
    } catch (error) {
      throw new Error(addressFailure(error, url), { cause: error });
    }
    const connection = new AdminConnection(socket);
    await connection.#news(CONNECT_TIMEOUT_MS, (onOpen) => socket.once('open', onOpen));
    if (connection.#failure !== undefined) throw connection.#failure;
    return connection;
  }

  /** Sends a request. Rejects with an error whose message says what happened to the connection. */
  async ask(op: string, args: Readonly<Record<string, unknown>>): Promise<AdminAnswer> {
    this.#socket.send(JSON.stringify([['admin', this.#id, op, args]]));
    if ((this.#answer ?? this.#failure) === undefined) await this.#news(ANSWER_TIMEOUT_MS);
    const outcome = (this.#answer ?? this.#failure) as AdminAnswer | Error;
    this.#answer = undefined;
    this.#id += 1;
    if (outcome instanceof Error) throw outcome;
    return outcome;
  }

  close(): void {
    this.#socket.terminate();
  }

  /** Resolves when there is an answer, the connection has ended, or what `listen` was given is called. */
  async #news(timeoutMs: number, listen?: (onOther: () => void) => void): Promise<void> {
    const cancel = realClock.after(timeoutMs, () => this.#fail('no answer in time'));
    await new Promise<void>((resolve) => {
      this.#onNews = resolve;
      listen?.(resolve);
    });
    cancel();
  }

  #fail(reason: string): void {
    this.#failure ??= new Error(reason);
    this.#onNews();
    this.#socket.terminate();
  }
}

/** Whether `value` is an answer of a node. A server that is no node of lockd may say anything. */
function isAnswer(value: unknown): value is AdminAnswer {
  return typeof (value as Partial<AdminAnswer> | null | undefined)?.ok === 'boolean';
}

function addressesIn(welcome: unknown): readonly string[] {
  const members = (welcome as { readonly members?: unknown } | null | undefined)?.members;
  return Array.isArray(members) ? members.filter(isMember).flatMap(({ client }) => client ?? []) : [];
}
