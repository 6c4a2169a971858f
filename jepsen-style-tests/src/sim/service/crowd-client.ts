import { type ClientMessage, REPLY, type ServerMessage, TYPE } from '@lockd/client/protocol';
import { Chance, type SimulatedProcess } from '@lockd/raft/testing';
import { Violation } from '../world/violation.ts';
import { LoneClient } from './lone-client.ts';
import type { RawContext } from './raw-client.ts';
import { RawLink } from './raw-link.ts';
import type { Truth } from './truth.ts';
import { workloadTime } from './workload-time.ts';

interface CrowdContext extends RawContext {
  readonly truth: Truth;
}

/**
 * How many requests the client sends at once. This exceeds the limit on pending requests per session
 * (docs/reference/limits.md).
 */
const AT_ONCE = 4_200;
const ATTEMPTS = 20;
const FRAME = 1_000;
/** How many of the refused requests the client repeats. */
const AGAIN = 50;
/** How long the client waits for its answers. */
const TIMEOUT_MS = 4_000;

/**
 * A client that sends more concurrent requests than a session allows. The excess requests must be refused without being
 * applied, retrying them must be allowed, and the session must survive.
 */
export class CrowdClient extends LoneClient<CrowdContext> {
  readonly #chance = Chance.of(this.context.seed, `crowd ${this.host}`);
  #answered = 0;
  #refused: number[] = [];

  protected override async run(process: SimulatedProcess): Promise<void> {
    const { world, internet, nodes } = this.context;
    const time = workloadTime(world, process, () => 1);
    for (let attempt = 1; attempt <= ATTEMPTS && !this.isFinished; attempt += 1) {
      const node = this.#chance.pick(nodes);
      const link = new RawLink(world, internet, process, { host: this.host, node }, (message) =>
        this.#onMessage(message),
      );
      const isDone = await this.#crowd(link, time, `${this.host}-${attempt}`.padEnd(32, '0'));
      link.close();
      if (isDone) return;
      await time.sleep(500);
    }
  }

  /** Opens a session and sends the burst of requests. Resolves to false if no session could be opened. */
  async #crowd(link: RawLink, time: ReturnType<typeof workloadTime>, nonce: string): Promise<boolean> {
    if (!(await link.isWelcome())) return false;
    const { counters, ttlMs, truth } = this.context;
    const opened = await link.request(['open', 1, nonce, ttlMs, link.index, null], 'opened', 'error');
    if (opened?.[TYPE] !== 'opened') return false;
    const session = opened[REPLY.opened.session];
    this.#answered = 0;
    this.#refused = [];
    const acquires = Array.from({ length: AT_ONCE }, (_, at): ClientMessage => {
      // Use only 100 lock names and acknowledge all earlier responses, so that the replicated state stays small and
      // quick to hash.
      return ['acquire', session, at + 1, at, `crowd:${at % 100}`, 0, null, null];
    });
    for (let from = 0; from < AT_ONCE; from += FRAME) link.send(...acquires.slice(from, from + FRAME));
    for (let waitedMs = 0; waitedMs < TIMEOUT_MS && this.#answered < AT_ONCE && !link.isClosed; waitedMs += 100)
      await time.sleep(100);
    const refused = this.#refused;
    counters.add('acquire refused early', refused.length);
    for (const seq of refused)
      if (truth.request(session, seq) !== undefined)
        throw new Violation(
          'refused early',
          `acquire ${seq} of session ${session} was refused as not applied, and is in the log`,
        );
    if (link.isClosed || this.#answered < AT_ONCE) return true;
    // Retry some of the refused requests with new sequence numbers, one at a time.
    let seq = AT_ONCE;
    for (let again = Math.min(AGAIN, refused.length); again > 0; again -= 1) {
      seq += 1;
      const answer = await link.request(
        ['acquire', session, seq, seq - 1, `crowd:again:${again}`, 0, null, null],
        'granted',
        'ended',
        'ok',
        'error',
      );
      if (answer === undefined) return true;
      if (answer[TYPE] === 'granted' || answer[TYPE] === 'ended') counters.add('refused early, and served later');
    }
    const end = await link.request(['close', session, seq + 1, seq], 'session-ended', 'error');
    if (end?.[TYPE] === 'session-ended') counters.add('session survived the crowd');
    return true;
  }

  #onMessage(message: ServerMessage): void {
    switch (message[TYPE]) {
      case 'granted':
      case 'ended':
        this.#answered += 1;
        break;
      case 'error': {
        const { session, number, code, outcome, retryable } = REPLY.error;
        if (message[session] === 0) return;
        this.#answered += 1;
        if (message[code] === 'LOCKD_OVERLOADED' && message[outcome] === 'not-applied' && message[retryable])
          this.#refused.push(message[number]);
        break;
      }
      default:
    }
  }
}
