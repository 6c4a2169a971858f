import { type AdminAnswer, PROTOCOL_VERSION, REPLY, TYPE } from '@lockd/client/protocol';
import type { Clock } from '../support/clock.ts';
import type { FrameSocket } from '../support/frame-socket.ts';
import { type ControlOperation, isReport, type Report } from './protocol.ts';

const ANSWER_TIMEOUT_MS = 3000;
const NOT_AN_INSTANCE = 'the server at this address is not an embedded lockd instance';

/** What a control connection needs. `dial` starts to connect to a client URL, with `SUBPROTOCOL_CONTROL`. */
export interface Dialer {
  readonly clock: Pick<Clock, 'nowMs' | 'after'>;
  readonly dial: (client: string) => FrameSocket;
}

/** The failure of a control connection. */
export class ControlError extends Error {
  /** Whether nothing listens at the address. */
  readonly isRefused: boolean;

  constructor(reason: string, isRefused = false) {
    super(reason);
    this.isRefused = isRefused;
  }
}

interface Pending {
  readonly resolve: (answer: AdminAnswer) => void;
  readonly reject: (error: ControlError) => void;
  readonly cancelTimeout: () => void;
}

/** A control connection to one instance. Its first failure ends it, and rejects all requests. */
export class ControlConnection {
  readonly client: string;
  readonly #clock: Dialer['clock'];
  readonly #socket: FrameSocket | undefined;
  readonly #pending = new Map<number, Pending>();
  /** Frames that wait for the connection to open. Undefined once it has. */
  #unsent: string[] | undefined = [JSON.stringify([['hello', { version: PROTOCOL_VERSION, client: 'lockd-control' }]])];
  #nextId = 1;
  #failure: ControlError | undefined;
  readonly #onLost: (() => void) | undefined;

  /** `onLost` is called if the other side ends the connection after it was open. */
  constructor(client: string, { clock, dial }: Dialer, onLost?: () => void) {
    this.client = client;
    this.#clock = clock;
    this.#onLost = onLost;
    try {
      this.#socket = dial(client);
    } catch (error) {
      this.#failure = new ControlError((error as Error).message);
      return;
    }
    this.#socket.on('open', () => {
      for (const frame of this.#unsent ?? []) this.#socket?.send(frame);
      this.#unsent = undefined;
    });
    this.#socket.on('message', (data) => this.#onFrame((data as Buffer).toString()));
    this.#socket.on('error', ({ code, message }: NodeJS.ErrnoException) =>
      this.#lose(code === 'ECONNREFUSED' ? new ControlError('connection refused', true) : new ControlError(message)),
    );
    this.#socket.on('close', () => this.#lose(new ControlError('the connection was closed')));
  }

  get isClosed(): boolean {
    return this.#failure !== undefined;
  }

  /** Resolves to the answer, even a refusal. Rejects with a {@link ControlError}. */
  request(op: ControlOperation, args: object = {}, timeoutMs: number = ANSWER_TIMEOUT_MS): Promise<AdminAnswer> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const id = this.#nextId++;
    const frame = JSON.stringify([['admin', id, op, args]]);
    if (this.#unsent === undefined) this.#socket?.send(frame);
    else this.#unsent.push(frame);
    return new Promise((resolve, reject) => {
      const fail = (): void => this.#fail(new ControlError(`no response within ${timeoutMs} ms`));
      this.#pending.set(id, { resolve, reject, cancelTimeout: this.#clock.after(timeoutMs, fail) });
    });
  }

  /** Rejects with a {@link ControlError}. */
  async report(): Promise<Report> {
    const answer = await this.request('report');
    if (!isReport(answer)) throw new ControlError(NOT_AN_INSTANCE);
    return answer;
  }

  close(): void {
    this.#fail(new ControlError('the connection was closed'));
  }

  #onFrame(text: string): void {
    try {
      for (const message of JSON.parse(text) as readonly unknown[][]) {
        if (message[TYPE] === 'error') this.#fail(new ControlError(String(message[REPLY.error.message])));
        if (message[TYPE] !== 'result') continue;
        const id = message[REPLY.result.id] as number;
        const answer = message[REPLY.result.value] as AdminAnswer;
        if (typeof answer.ok !== 'boolean') throw new TypeError();
        this.#pending.get(id)?.cancelTimeout();
        this.#pending.get(id)?.resolve(answer);
        this.#pending.delete(id);
      }
    } catch {
      this.#fail(new ControlError(NOT_AN_INSTANCE));
    }
  }

  #lose(error: ControlError): void {
    const wasOpen = this.#unsent === undefined && !this.isClosed;
    this.#fail(error);
    if (wasOpen) this.#onLost?.();
  }

  #fail(error: ControlError): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    this.#socket?.terminate();
    for (const { reject, cancelTimeout } of this.#pending.values()) {
      cancelTimeout();
      reject(error);
    }
    this.#pending.clear();
  }
}
