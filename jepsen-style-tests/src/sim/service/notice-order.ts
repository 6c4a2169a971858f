import { type ClientMessage, REPLY, REQUEST, type ServerMessage, TYPE } from '@lockd/client/protocol';
import type { World } from '@lockd/raft/testing';
import type { MessageObserver } from '../../workload/transport-tap.ts';
import { Violation } from '../world/violation.ts';
import type { Truth } from './truth.ts';

/** The states of a request, in the order in which it passes through them. */
const STATES = ['waiting', 'granted', 'ended'] as const;
type State = (typeof STATES)[number];

interface SessionView {
  /** The latest state that any message has named, by handle. A repeated response can name an earlier one. */
  readonly latest: Map<number, State>;
  /** The requests that have not ended, and that a message or an `ask` has named since the last attach. */
  readonly states: Map<number, 'waiting' | 'granted'>;
  /** The last attach that was acknowledged. */
  attachment?: { readonly connection: object; readonly epoch: number };
  /** For each unacknowledged renewal, by stamp: the committed index when it was sent. */
  readonly renewals: Map<number, { readonly index: number; readonly isAttached: boolean }>;
}

/**
 * Checks the messages of one client: the acknowledgement of a renewal must follow every grant and loss that was
 * committed before the renewal was sent.
 */
export class NoticeOrder implements MessageObserver {
  readonly #host: string;
  readonly #world: World;
  readonly #truth: Pick<Truth, 'index' | 'request'>;
  readonly #sessions = new Map<number, SessionView>();

  constructor(host: string, world: World, truth: Pick<Truth, 'index' | 'request'>) {
    this.#host = host;
    this.#world = world;
    this.#truth = truth;
  }

  sent(message: ClientMessage): void {
    if (message[TYPE] === 'renew') {
      const renewal = { index: this.#truth.index, isAttached: message[REQUEST.renew.isWaiting] !== true };
      this.#viewOf(message[REQUEST.renew.session]).renewals.set(message[REQUEST.renew.stamp], renewal);
    } else if (message[TYPE] === 'ask') {
      const { states, latest } = this.#viewOf(message[REQUEST.ask.session]);
      for (const handle of message[REQUEST.ask.handles]) {
        const state = latest.get(handle) ?? 'ended';
        if (state !== 'ended') states.set(handle, state);
      }
    }
  }

  received(message: ServerMessage, connection: object): void {
    switch (message[TYPE]) {
      case 'attached': {
        const view = this.#viewOf(message[REPLY.attached.session]);
        const epoch = message[REPLY.attached.epoch];
        if (epoch < (view.attachment?.epoch ?? 0)) return;
        view.attachment = { connection, epoch };
        view.states.clear();
        return;
      }
      case 'waiting':
      case 'granted':
      case 'ended': {
        const { session, handle } = REPLY[message[TYPE]];
        if (this.#isCurrent(message[session], connection))
          this.#learn(message[session], message[handle], message[TYPE]);
        return;
      }
      case 'requests':
        if (!this.#isCurrent(message[REPLY.requests.session], connection)) return;
        for (const [handle, state] of message[REPLY.requests.states])
          this.#learn(message[REPLY.requests.session], handle, state);
        return;
      case 'renewed':
        if (this.#isCurrent(message[REPLY.renewed.session], connection))
          this.#check(message[REPLY.renewed.session], message[REPLY.renewed.stamp]);
        return;
      default:
    }
  }

  /** After an attach, the client ignores what its former connections still deliver for the session. */
  #isCurrent(session: number, connection: object): boolean {
    return (this.#viewOf(session).attachment?.connection ?? connection) === connection;
  }

  #learn(session: number, handle: number, told: State): void {
    const { latest, states } = this.#viewOf(session);
    const known = latest.get(handle) ?? told;
    const state = STATES.indexOf(known) > STATES.indexOf(told) ? known : told;
    latest.set(handle, state);
    if (state === 'ended') states.delete(handle);
    else states.set(handle, state);
  }

  #check(session: number, stamp: number): void {
    const { states, renewals } = this.#viewOf(session);
    const { index = 0, isAttached = false } = renewals.get(stamp) ?? {};
    renewals.delete(stamp);
    const isBefore = (at: number): boolean => at > 0 && at <= index;
    for (const [handle, state] of states) {
      const request = this.#truth.request(session, handle);
      if (request === undefined || request.isCancelled) continue;
      const fail = (check: string, what: string): void => {
        const details = `${this.#host} has its session ${session} renewed, but does not know that ${what} ${request.names.join(', ')}`;
        this.#world.fail(new Violation(check, details));
      };
      // Grants go only to the connection on which the session is attached.
      if (state === 'waiting' && isAttached && isBefore(request.grantedAt))
        fail('a waiter learns of its grant', 'it was granted');
      else if (state === 'granted' && isBefore(request.endedAt)) fail('a holder learns of its loss', 'it has lost');
    }
  }

  #viewOf(session: number): SessionView {
    const view = this.#sessions.get(session) ?? {
      latest: new Map(),
      states: new Map(),
      renewals: new Map(),
    };
    this.#sessions.set(session, view);
    return view;
  }
}
