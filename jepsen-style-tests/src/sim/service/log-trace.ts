import type { World } from '@lockd/raft/testing';
import { COMMAND, type Command, OP, OPCODE, SESSION_COMMAND } from 'lockd/service';
import type { Trace } from '../world/trace.ts';
import type { KnownRequest } from './known-request.ts';
import { type LogEvents, SESSION_EXPIRED, type TruthEvents } from './truth.ts';

/**
 * Writes committed commands and their results to the trace, with `log` as their source. Passes each event on to the
 * checker.
 */
export class LogTrace implements LogEvents {
  readonly #world: World;
  readonly #trace: Trace;
  readonly #judge: TruthEvents;

  constructor(world: World, trace: Trace, judge: TruthEvents) {
    this.#world = world;
    this.#trace = trace;
    this.#judge = judge;
  }

  applies(command: Command, index: number): void {
    const words = describe(command);
    if (words === undefined) return;
    const [what, details] = words;
    this.#log(what, () => `${details} (index ${index})`, index);
  }

  sessionOpened(session: number): void {
    this.#log('opens', () => `session ${session}`, session);
  }

  asksHolders(request: KnownRequest): void {
    this.#judge.asksHolders(request);
  }

  granted(request: KnownRequest): void {
    const { names, handle, session, token } = request;
    this.#log('grants', () => `${names.join(', ')} to handle ${handle} of session ${session}: token ${token}`, token);
    this.#judge.granted(request);
  }

  endedByItself(request: KnownRequest, why: string): void {
    const { names, handle, session } = request;
    // Do not trace each lock of an expired session, because the expiry already has one trace line for all of them.
    if (why !== SESSION_EXPIRED)
      this.#log('ends', () => `${names.join(', ')} of handle ${handle} of session ${session}: ${why}`, session, handle);
    this.#judge.endedByItself(request, why);
  }

  sessionExpired(session: number): void {
    this.#log('expires', () => `session ${session}`, session);
    this.#judge.sessionExpired(session);
  }

  #log(what: string, details: () => string, first: number, second = 0): void {
    this.#trace.event(this.#world.nowUs, 'log', what, details, first, second);
  }
}

/** Describes a command of a client or a leader. `undefined` for commands that do not concern sessions or locks. */
function describe(command: Command): readonly [verb: string, rest: string] | undefined {
  switch (command[OPCODE]) {
    case OP.acquire:
    case OP.acquireAll:
      return [
        'applies acquire of',
        `${[command[COMMAND.acquire.name]].flat().join(', ')} as handle ${command[SESSION_COMMAND.seq]} of session ${command[SESSION_COMMAND.session]}`,
      ];
    case OP.release:
      return [
        'applies release of',
        `handle ${command[COMMAND.release.handle]} of session ${command[SESSION_COMMAND.session]}`,
      ];
    case OP.cancel:
      return [
        'applies cancel of',
        `handle ${command[COMMAND.cancel.handle]} of session ${command[SESSION_COMMAND.session]}`,
      ];
    case OP.open:
      return ['applies open of', `a session with nonce ${command[COMMAND.open.nonce].slice(0, 8)}`];
    case OP.close:
      return ['applies close of', `session ${command[SESSION_COMMAND.session]}`];
    case OP.endSession:
      return [
        'applies expiry of',
        `session ${command[COMMAND.endSession.session]}, in term ${command[COMMAND.endSession.term]}`,
      ];
    default:
      return undefined;
  }
}
