import { type ClientMessage, REPLY, TYPE } from '@lockd/client/protocol';
import { Chance, type SimulatedProcess } from '@lockd/raft/testing';
import { LoneClient, type LoneContext } from './lone-client.ts';
import { RawLink } from './raw-link.ts';
import { workloadTime } from './workload-time.ts';

/** The context of a client that uses the wire protocol directly. */
export interface RawContext extends LoneContext {
  /** The names of the nodes. */
  readonly nodes: readonly string[];
}

/**
 * A simulated third-party client that uses the wire protocol in ways that the SDK never does. It cancels requests
 * before sending them, sends everything twice, and repeats its request to open a session that may have ended.
 */
export class RawClient extends LoneClient<RawContext> {
  readonly #chance = Chance.of(this.context.seed, `raw client ${this.host}`);

  protected override async run(process: SimulatedProcess): Promise<void> {
    const { world, nodes, counters } = this.context;
    const time = workloadTime(world, process, () => 1);
    for (let count = 1; !this.isFinished; count += 1) {
      const late = this.#dial(process, this.#chance.pick(nodes));
      const link = this.#dial(process, this.#chance.pick(nodes));
      const nonce = `${this.host}-${count}`.padEnd(32, '0');
      await this.#session(link, late, nonce);
      if (this.#chance.oneIn(2)) {
        // Send the `open` request again on the second connection. The session that it opened may have ended by now.
        const answer = await late.request(['open', 9, nonce, this.context.ttlMs, late.index, null], 'opened', 'error');
        if (answer !== undefined) counters.add(`late open: ${answer[TYPE]}`);
      }
      link.close();
      late.close();
      await time.sleep(this.#chance.between(400, 3_000));
    }
  }

  async #session(link: RawLink, late: RawLink, nonce: string): Promise<void> {
    const { ttlMs } = this.context;
    const chance = this.#chance;
    if (!(await link.isWelcome()) || !(await late.isWelcome())) return;
    const opened = await link.request(['open', 1, nonce, ttlMs, link.index, null], 'opened', 'error');
    if (opened?.[TYPE] !== 'opened') return;
    const session = opened[REPLY.opened.session];
    const name = `raw:${chance.between(1, 3)}`;
    const twice = (message: ClientMessage): void => {
      link.send(message);
      if (chance.oneIn(2)) link.send(message);
    };
    // Sometimes send a cancellation before the acquire that it cancels.
    if (chance.oneIn(2)) twice(['cancel', session, 2, 0, 1]);
    twice(['acquire', session, 1, 0, name, 1000, null, null]);
    twice(['acquire', session, 3, 0, name, 1000, null, null]);
    await link.next('granted', 'waiting', 'error', 'ended');
    twice(['release', session, 4, 0, 3]);
    twice(['acquire', session, 3, 0, name, 1000, null, null]);
    if (chance.oneIn(3)) return;
    await link.request(['close', session, 5, 0], 'session-ended', 'error');
  }

  #dial(process: SimulatedProcess, node: string): RawLink {
    const { internet, world } = this.context;
    return new RawLink(world, internet, process, { host: this.host, node });
  }
}
