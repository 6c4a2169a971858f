/**
 * A simulator workload in which clients compete for the same lock names in three ways: with session locks, with keyed
 * locks (which have no session), and through the Redis adapter.
 */

import { LockdError } from '@lockd/client';
import { redisForLocks } from '@lockd/client/redis';
import { period } from '../../../periods.ts';
import { Violation } from '../../world/violation.ts';
import type { MixedLane } from './mixed-lane.ts';

const NAMES = ['keyed:1', 'keyed:2'] as const;
/**
 * The fraction of a lease that a holder can rely on in true simulated time, because a node's clock may run fast by one
 * twelfth.
 */
const CERTAIN_SHARE = 11 / 12;
const RELEASE = 'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) else return 0 end';
const EXTEND =
  'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("pexpire", KEYS[1], ARGV[2]) else return 0 end';

type Program = (lane: MixedLane, name: string) => Promise<void>;

/**
 * Acquires a keyed lock, sometimes with a concurrent duplicate request. Extends it by random lengths, and then releases
 * it or lets it expire.
 */
const keyed: Program = async ({ around }, name) => {
  const { client, random, time, stop, keyedClaims } = around;
  const key = `key of ${around.name} at ${time.nowNs()}`;
  const options = { key, lease: period(random.between(300, 3000)), wait: random.pick([0, 500, 4000]) };
  const untilNs = (startNs: number, validMs: number): number => startNs + validMs * CERTAIN_SHARE * 1e6;
  let startNs = time.nowNs();
  const duplicate = random.chance(0.3) ? client.keyed.acquire(name, options).catch(() => undefined) : undefined;
  const { token, validMs } = await client.keyed.acquire(name, options);
  const claim = { who: key, token, untilNs: untilNs(startNs, validMs) };
  keyedClaims.add(name, claim, time.nowNs());
  if (((await duplicate)?.token ?? token) !== token) throw new Violation('at most once', `${key} acquires twice`);
  while (!stop.aborted && random.chance(0.5)) {
    await time.sleep(random.between(0, 400), stop);
    startNs = time.nowNs();
    const extended = await client.keyed.extend(name, key, period(random.between(250, 3000))).catch((error: unknown) => {
      if (error instanceof LockdError && error.code === 'LOCKD_NOT_HELD' && time.nowNs() < claim.untilNs)
        throw new Violation('leases last', `${key} has lost ${name} before its lease ended`);
      throw error;
    });
    claim.untilNs = Math.max(claim.untilNs, untilNs(startNs, extended.validMs));
    keyedClaims.add(name, claim, time.nowNs());
  }
  if (random.chance(0.2)) return;
  claim.untilNs = 0;
  await client.keyed.release(name, key);
  if (!random.chance(0.1)) return;
  await client.keyed.acquire(name, { ...options, wait: 0 });
  throw new Violation('at most once', `${key} acquires ${name} after its release`);
};

/**
 * Takes a lock through the Redis adapter by polling `SET NX`, extends it by random lengths, and then releases it or
 * lets it expire. Half of the holders use the same constant as the value.
 */
const adapter: Program = async ({ around }, name) => {
  const { client, random, time, stop, keyedClaims } = around;
  type Command = (...args: readonly (string | number)[]) => Promise<unknown>;
  const redis = redisForLocks<Record<'set' | 'eval' | 'del' | 'pexpire' | 'pttl', Command>>(client, {
    onError: () => {},
  });
  around.spy?.watchRedis(redis);
  const who = `value of ${around.name} at ${time.nowNs()}`;
  const value = random.chance(0.5) ? who : 'constant';
  const endIn = (durationMs: number): number => time.nowNs() + (durationMs - 2) * CERTAIN_SHARE * 1e6;
  const claim = { who, token: undefined, untilNs: 0 };
  for (;;) {
    const durationMs = random.between(500, 3000);
    claim.untilNs = endIn(durationMs);
    if ((await redis.set(name, value, 'PX', durationMs, 'NX')) !== null) break;
    if (stop.aborted || random.chance(0.3)) return;
    await time.sleep(random.between(0, 200), stop);
  }
  keyedClaims.add(name, claim, time.nowNs());
  /**
   * Waits a little, then returns whether this client still holds the lock. Callers check that first, because a command
   * sent after the lease has ended could affect the next holder, as in Redis. The server's remaining TTL is checked
   * too, because the client's clock may jump.
   */
  const isHeld = async (): Promise<boolean> => {
    await time.sleep(random.between(0, 400), stop);
    const ttl = await redis.pttl(name);
    if (ttl === -2 && time.nowNs() < claim.untilNs)
      throw new Violation('leases last', `${who} has lost ${name} before its lease ended`);
    return Number(ttl) > 0 && time.nowNs() < claim.untilNs;
  };
  while (!stop.aborted && random.chance(0.5)) {
    if (!(await isHeld())) return;
    const durationMs = random.pick([300, 1000, 3000, 8000]);
    const untilNs = endIn(durationMs);
    claim.untilNs = Math.min(claim.untilNs, untilNs);
    const extend = random.chance(0.5)
      ? redis.pexpire(name, durationMs)
      : redis.eval(EXTEND, 1, name, value, durationMs);
    if ((await extend) === 0) return;
    claim.untilNs = untilNs;
    keyedClaims.add(name, claim, time.nowNs());
  }
  if (random.chance(0.2) || !(await isHeld())) return;
  claim.untilNs = 0;
  await (random.chance(0.5) ? redis.del(name) : redis.eval(RELEASE, 1, name, value));
};

const session: Program = async (lane, name) => {
  const { client, time, keyedClaims } = lane.around;
  const lock = await client.acquire(name, { wait: 4000 });
  const claim = { who: lane.around.name, token: lock.token, untilNs: time.nowNs() };
  if (lock.held) keyedClaims.add(name, claim, time.nowNs());
  await lane.keep(lock, () => lane.work(lock));
};

export const KEYED_PROGRAMS: readonly (readonly [what: string, program: (lane: MixedLane) => Promise<void>])[] = [
  ['keyed lock', (lane) => keyed(lane, lane.around.random.pick(NAMES))],
  ['keyed lock', (lane) => keyed(lane, lane.around.random.pick(NAMES))],
  ['Redis adapter', (lane) => adapter(lane, lane.around.random.pick(NAMES))],
  ['session lock beside keyed locks', (lane) => session(lane, lane.around.random.pick(NAMES))],
];
