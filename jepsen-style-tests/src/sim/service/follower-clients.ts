import { type ConnectOptions, type LockClient, LockdError, type Transport } from '@lockd/client';
import type { Chance, SimulatedProcess } from '@lockd/raft/testing';
import { clientUrlOf, simulatedTransport } from 'lockd/service';
import type { Time } from '../../clock.ts';
import { TransportTap } from '../../workload/transport-tap.ts';
import { expectThat } from '../world/violation.ts';
import { connectSimulated } from './connect-simulated.ts';
import { LoneClient, type LoneContext } from './lone-client.ts';
import { NoticeOrder } from './notice-order.ts';
import type { Truth } from './truth.ts';
import { workloadTime } from './workload-time.ts';

const PROXY = 'ws://proxy';
const IDLE_MS = 100;
/** Enough writes that a follower which acknowledges none gets further entries only with heartbeats. */
const WRITES_BEYOND_WINDOW = 6;

interface FollowerContext extends LoneContext {
  readonly nodes: readonly string[];
  readonly truth: Truth;
}

interface Round {
  readonly follower: string;
  readonly chance: Chance;
  /** Makes the follower's writes stall or lag. */
  readonly disturb: () => void;
}

/**
 * Quiet clients that stay at a follower, and so get their notices only through its log: a holder of two names, and a
 * standby. While that follower is disturbed, a rival steals one of the two names, waits for the other, and frees the
 * standby's lock.
 */
export class FollowerClients extends LoneClient<FollowerContext> {
  #round: Round | undefined;
  #rounds = 0;

  /** Plays a round, unless another is under way. */
  play(round: Round): void {
    this.#round ??= round;
    if (!this.hasStarted) this.start();
  }

  protected override async run(process: SimulatedProcess): Promise<void> {
    const time = workloadTime(this.context.world, process, () => 1);
    for (; !this.isFinished; await time.sleep(IDLE_MS)) {
      if (this.#round === undefined) continue;
      const clients: LockClient[] = [];
      await this.#playRound(this.#round, process, time, clients).catch(ignoreLockdError);
      await Promise.all(clients.map((client) => client.close().catch(ignoreLockdError)));
      this.#round = undefined;
    }
  }

  async #playRound(round: Round, process: SimulatedProcess, time: Time, clients: LockClient[]): Promise<void> {
    const { truth, counters, ttlMs, nodes } = this.context;
    const { chance } = round;
    const context = { ...this.context, endpoints: nodes.map(clientUrlOf) };
    const connect = async (options: ConnectOptions): Promise<LockClient> => {
      const client = await connectSimulated(this.host, process, context, chance, { requestTimeout: 3000, ...options });
      clients.push(client);
      return client;
    };
    const [holder, standby, rival] = [
      await connect(this.#stayingAt(round, process, time)),
      await connect(this.#stayingAt(round, process, time)),
      await connect({}),
    ];
    const nameOf = (what: string): string => `follower:${what}:${this.#rounds}`;
    this.#rounds++;
    const [stolen, kept, awaited] = [nameOf('stolen'), nameOf('kept'), nameOf('awaited')];
    const both = await holder.acquireAll([stolen, kept]);
    const primary = await rival.acquire(awaited);
    void standby.acquire(awaited, { wait: Number.POSITIVE_INFINITY }).catch(ignoreLockdError);
    await time.sleep(IDLE_MS);

    round.disturb();
    for (let write = 0; write < WRITES_BEYOND_WINDOW; write++) await rival.withLock(nameOf('busy'), () => {});
    await time.sleep(chance.below(ttlMs));
    await rival.acquire(stolen, { steal: true });
    await primary.release();
    await rival.acquire(kept, { wait: 3 * ttlMs });
    // A session with `onDisconnect: 'release'` may end before its client sees the connection close.
    if (both.held && !truth.table.isAlive(both.session)) return;
    expectThat(!both.held, 'the names of an acquireAll that were not stolen have one holder');
    counters.add('acquireAll robbed behind a follower');
  }

  /** Returns the options of a client behind a proxy that prefers the follower. It cannot reach the leader directly. */
  #stayingAt({ follower, chance }: Round, process: SimulatedProcess, time: Time): ConnectOptions {
    const { world, internet, truth, nodes } = this.context;
    const direct = simulatedTransport(internet, { host: this.host, process, usesPromises: true }, ['lockd.v1.msgpack']);
    const isSticky = chance.oneIn(2);
    let dials = 0;
    const proxied: Transport = {
      open(endpoint, handler) {
        if (endpoint !== PROXY) return direct.open('ws://unreachable', handler);
        return direct.open(clientUrlOf(isSticky || dials++ === 0 ? follower : chance.pick(nodes)), handler);
      },
    };
    return {
      endpoints: [PROXY],
      transport: new TransportTap(proxied, {}, time, [new NoticeOrder(this.host, world, truth)]),
      ...(chance.oneIn(3) && { onDisconnect: 'release' }),
    };
  }
}

function ignoreLockdError(error: unknown): void {
  if (!(error instanceof LockdError)) throw error;
}
