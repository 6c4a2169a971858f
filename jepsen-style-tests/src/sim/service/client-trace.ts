import { type ClientMessage, OPERATION, REPLY, REQUEST, type ServerMessage, TYPE } from '@lockd/client/protocol';
import type { MessageObserver } from '../../workload/transport-tap.ts';

/** Writes to the trace what an SDK client sends and receives about sessions and locks. */
export class ClientTrace implements MessageObserver {
  readonly #nowUs: () => number;
  readonly #log: (what: string, details: string, number: number) => void;
  /** When each unacknowledged session renewal was sent, keyed by the session and the stamp that its response echoes. */
  readonly #renewals = new Map<string, number>();
  /** The lock names of each request, by session and handle. */
  readonly #names = new Map<string, string>();

  constructor(nowUs: () => number, log: (what: string, details: string, number: number) => void) {
    this.#nowUs = nowUs;
    this.#log = log;
  }

  sent(message: ClientMessage): void {
    switch (message[TYPE]) {
      case 'renew':
        this.#renewals.set(`${message[REQUEST.renew.session]} ${message[REQUEST.renew.stamp]}`, this.#nowUs());
        return;
      case 'acquire':
      case 'acquire-all': {
        const names = [message[REQUEST.acquire.name]].flat().join(', ');
        this.#names.set(`${message[OPERATION.session]} ${message[OPERATION.seq]}`, names);
        return;
      }
      case 'release':
        this.#traceRequest('releases', message[OPERATION.session], message[REQUEST.release.handle]);
        return;
      default:
    }
  }

  received(message: ServerMessage): void {
    switch (message[TYPE]) {
      case 'opened':
        this.#log('has opened', `session ${message[REPLY.opened.session]}`, message[REPLY.opened.session]);
        return;
      case 'renewed':
        this.#renewed(message[REPLY.renewed.session], message[REPLY.renewed.stamp]);
        return;
      case 'granted': {
        const { session, handle, token } = REPLY.granted;
        this.#traceRequest('is granted', message[session], message[handle], `: token ${message[token]}`);
        return;
      }
      case 'ended': {
        const { session, handle, reason } = REPLY.ended;
        this.#traceRequest('receives the end of', message[session], message[handle], `: ${message[reason]}`);
        return;
      }
      case 'session-ended': {
        const { session, reason } = REPLY['session-ended'];
        this.#log('receives the end of', `session ${message[session]}: ${message[reason]}`, message[session]);
        return;
      }
      default:
    }
  }

  #renewed(session: number, stamp: number): void {
    const sentUs = this.#renewals.get(`${session} ${stamp}`);
    if (sentUs === undefined) return;
    this.#renewals.delete(`${session} ${stamp}`);
    const agoMs = Math.round((this.#nowUs() - sentUs) / 1000);
    this.#log('has renewed', `session ${session}: acknowledged after ${agoMs} ms`, agoMs);
  }

  #traceRequest(what: string, session: number, handle: number, suffix = ''): void {
    const names = this.#names.get(`${session} ${handle}`);
    this.#log(
      what,
      `${names === undefined ? '' : `${names}, `}handle ${handle} of session ${session}${suffix}`,
      session,
    );
  }
}
