import { type LockClient, LockdError } from '@lockd/client';
import { redisForLocks } from '@lockd/client/redis';
import { Chance, type SimulatedProcess } from '@lockd/raft/testing';
import { simulatedTransport } from 'lockd/service';
import { Violation } from '../world/violation.ts';
import { connectSimulated } from './connect-simulated.ts';
import { LoneClient, type LoneContext } from './lone-client.ts';
import { workloadTime } from './workload-time.ts';

interface OverlapContext extends LoneContext {
  readonly endpoint: string;
  /** A node without a leader refuses a command after this long, and keeps younger ones. */
  readonly electionTimeoutMs: number;
}

type Call = () => Promise<unknown>;

interface Round {
  readonly client: LockClient;
  readonly name: string;
  /** Makes the second call shortly after the first. Resolves with both results, or rejects once both have settled. */
  readonly overlap: (first: Call, second: Call) => Promise<unknown[]>;
}

/** Resolves with whether its calls have taken effect in call order. */
type Program = (round: Round) => Promise<boolean>;

const SHORT_LEASE_MS = 20_000;
const LONG_LEASE_MS = 600_000;
/** The session must outlast an outage, and expire before the run ends. */
const TTL_FACTOR = 3;

const changeMode: Program = ({ client, name, overlap }) =>
  client.withLock(name, async (lock) => {
    await overlap(
      () => lock.downgrade(),
      () => lock.upgrade(),
    );
    return (await client.inspect(name)).holders[0]?.mode !== 'shared';
  });

const changeLease: Program = ({ client, name, overlap }) =>
  client.withLock(name, { lease: LONG_LEASE_MS }, async (lock) => {
    await overlap(
      () => lock.extend(SHORT_LEASE_MS),
      () => lock.extend(LONG_LEASE_MS),
    );
    return ((await client.inspect(name)).holders[0]?.restMs ?? LONG_LEASE_MS) > 2 * SHORT_LEASE_MS;
  });

const replaceKey: Program = async ({ client, name, overlap }) => {
  type Command = (...args: readonly (string | number)[]) => Promise<unknown>;
  const redis = redisForLocks<Record<'set' | 'del', Command>>(client, { onError: () => {} });
  const [deletedCount] = await overlap(
    () => redis.del(name),
    () => redis.set(name, 'mine', 'PX', 3000, 'NX'),
  );
  return deletedCount === 0;
};

const PROGRAMS: readonly (readonly [calls: string, Program])[] = [
  ['a downgrade and an upgrade', changeMode],
  ['a short and a long extend', changeLease],
  ['a DEL and a SET', replaceKey],
];

/**
 * A client that makes a call while a conflicting one is pending, each time on a new name. It stays at one node and is
 * mostly quiet, because a node that loses its leader makes a busy session attach again, which restores the order.
 *
 * It overlaps a downgrade with an upgrade, two extends, or a Redis `DEL` with a `SET`. If both calls succeed, the final
 * state must be that of the later call.
 */
export class OverlappingCalls extends LoneClient<OverlapContext> {
  protected override async run(process: SimulatedProcess): Promise<void> {
    const { seed, world, internet, counters, endpoint, ttlMs, electionTimeoutMs } = this.context;
    const chance = Chance.of(seed, `overlapping calls of ${this.host}`);
    const time = workloadTime(world, process, () => 1);
    const direct = simulatedTransport(internet, { host: this.host, process, usesPromises: true }, ['lockd.v1.msgpack']);
    const client = await connectSimulated(this.host, process, { ...this.context, endpoints: [endpoint] }, chance, {
      background: true,
      sessionTtl: TTL_FACTOR * ttlMs,
      transport: { open: (url, handler) => direct.open(url === endpoint ? url : 'ws://unreachable', handler) },
      onReleaseError: () => {},
    });
    const overlap: Round['overlap'] = async (first, second) => {
      await time.sleep(chance.between(2 * electionTimeoutMs, 6 * electionTimeoutMs));
      const calls = [first(), time.sleep(chance.below(electionTimeoutMs)).then(second)];
      await Promise.allSettled(calls);
      return await Promise.all(calls);
    };
    for (let round = 1; !this.isFinished; round++) {
      const [calls, program] = chance.pick(PROGRAMS);
      const name = `overlap:${this.host}:${round}`;
      try {
        if (!(await program({ client, name, overlap })))
          throw new Violation('order of calls', `${calls} of ${name} have taken effect in reverse order`);
        counters.add('judged: order of calls');
      } catch (error) {
        if (!(error instanceof LockdError) || error.code === 'LOCKD_INVALID') throw error;
        await time.sleep(electionTimeoutMs);
      }
    }
  }
}
