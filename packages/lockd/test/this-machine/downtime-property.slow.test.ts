/**
 * Runs random short-lived processes ("scripts") that embed the real node and SDK, on one simulated machine. `FC_RUNS`
 * sets the number of runs.
 */
import type { HeldLock, LockClient } from '@lockd/client';
import { redisForLocks } from '@lockd/client/redis';
import { Chance, type SimulatedProcess } from '@lockd/raft/testing';
import { sampleSize } from '@lockd/testkit';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { LockTable } from '../../src/lock-table/lock-table.ts';
import { type Host, SimulatedMachine } from '../leases/simulated-machine.ts';

const numRuns = Number(process.env['FC_RUNS'] ?? sampleSize(20));
const SCRIPTS = 30;
/** Many runs with faults never check a first call. This one does. */
const SEED_WITH_FIRST_CALLS = 1;
/** A lock that is never released, so that requests for it wait. */
const TAKEN = 'taken';
const KEEP_LATE_MS = 124_000;
const GRACE = 7 / 6;
const KINDS = ['session', 'lease', 'maxHold', 'minHold', 'keyed', 'extend', 'redis', 'keep', 'latch', 'wait'] as const;

type Kind = (typeof KINDS)[number];

/** The earliest and the latest simulated real time at which a deadline may expire. */
type Bounds = readonly [earliestMs: number, latestMs: number];

/** An expectation that a session, lease, reservation, wait or record expires within certain bounds. */
interface Claim {
  readonly what: string;
  /** If set, a `tryLock` of this lock name shows whether the expiry has happened. */
  readonly name?: string;
  readonly isOver: (table: LockTable) => boolean;
  readonly bounds: () => Bounds;
  /** The client whose `close()` cancels this expectation. */
  readonly owner?: Script;
  readonly hasLockDelay?: boolean;
  /** How much later the expiry may happen, because of time that the node need not count, such as a machine suspend. */
  excusedMs: number;
}

/** A client, and the test's record of its session. */
interface Script {
  readonly process: SimulatedProcess;
  readonly ttlMs: number;
  /** When the client sent its last acknowledged renewal, and when it sent its last message. */
  renewedMs: number;
  sentMs: number;
  client?: LockClient;
  isClosing: boolean;
}

interface KeyedLock {
  readonly name: string;
  readonly key: string;
  bounds: Bounds;
  longestMs: number;
  claim?: Claim;
}

class Scenario {
  /** Number of expected expiries that were observed, and of those that a `tryLock` confirmed. */
  readonly seen = { ended: 0, firstCalls: 0 };
  readonly #machine: SimulatedMachine;
  readonly #chance: Chance;
  readonly #hasFaults: boolean;
  readonly #lateMs: number;
  readonly #claims = new Set<Claim>();
  readonly #keyed: KeyedLock[] = [];
  /** Long-lived clients, which reconnect to each new node. */
  #workers: Script[] = [];
  /** The expected expiries that were already overdue when the current process started. */
  #overdueAtStart: Claim[] = [];
  readonly #excusesMs: number[] = [];
  /** When a node last applied entries, if it had waiters then. */
  #awaitedAtMs: number | undefined;
  #names = 0;

  constructor(seed: number, hasFaults: boolean) {
    this.#chance = Chance.of(seed, 'scenario');
    this.#hasFaults = hasFaults;
    const isLinux = !this.#chance.oneIn(3);
    this.#lateMs = isLinux ? 4200 : 8200;
    this.#machine = new SimulatedMachine(seed, isLinux);
    this.#machine.onApplied = (table) => {
      this.#awaitedAtMs = table.counters().waiting > 0 ? this.#machine.nowMs : undefined;
      this.#checkNotEarly(table);
    };
  }

  async run(): Promise<void> {
    const machine = this.#machine;
    const chance = this.#chance;
    const first = await machine.startHost();
    const client = await machine.finish(machine.connect(first.process, 5000));
    await machine.finish(redisOf(client).setnx(TAKEN, 'value'));
    machine.killHost(first);
    // With short runs and short gaps, any time that is lost in each run accumulates.
    const longestGapMs = chance.pick([1000, 1000, 10_000, 60_000, 3_600_000]);
    const longestRunMs = chance.pick([100, 2000, 20_000]);
    for (let count = 0; count < (longestGapMs === 1000 && !this.#hasFaults ? 2 : 1) * SCRIPTS; count++) {
      await this.#runScript(chance.oneIn(6) ? chance.between(0, 12_000) / 1000 : this.#upTo(longestRunMs));
      if (this.#hasFaults && chance.oneIn(10)) await this.#runWithOutdatedRecord();
      if (this.#hasFaults && chance.oneIn(6)) this.#jump();
      const gapMs = this.#upTo(longestGapMs);
      // Kill the long-lived clients before long downtime, because in reality one of them would start a node.
      if (gapMs > 20_000) this.#killWorkers();
      await (chance.oneIn(8) ? machine.sleep(gapMs + 1) : machine.pass(gapMs));
    }
  }

  async #runScript(lengthMs: number): Promise<void> {
    const machine = this.#machine;
    const chance = this.#chance;
    const isFaulty = (): boolean => this.#hasFaults && chance.oneIn(8);
    const ignoresRecord = isFaulty();
    // If a waiter outlasts the downtime, a lock delay counts from the restart.
    for (const claim of this.#claims)
      if (claim.hasLockDelay === true) claim.excusedMs += machine.nowMs - (this.#awaitedAtMs ?? machine.nowMs);
    this.#overdueAtStart = this.#overdueAt(machine.nowMs);
    const host = await machine.startHost(ignoresRecord);
    const script = this.#start(host.process, host, ignoresRecord);
    if (chance.oneIn(5)) this.#workers.push(this.#start(machine.startProcess(), host, ignoresRecord));
    const firstPartMs = (lengthMs * chance.below(100)) / 100;
    await machine.pass(firstPartMs);
    if (isFaulty()) this.#jump();
    if (chance.oneIn(8)) {
      const sleptMs = this.#upTo(120_000) + 1;
      const stopsUptime = isFaulty();
      await machine.sleep(sleptMs, stopsUptime);
      // A running node does not count the time for which the machine was suspended, so allow later expiries.
      this.#excuse(sleptMs);
    }
    if (chance.oneIn(6)) this.#killWorkers();
    machine.canWrite = !isFaulty();
    await machine.pass(lengthMs - firstPartMs);
    if (!ignoresRecord && lengthMs - firstPartMs > 100) this.#checkNotLate(host, machine.nowMs);

    if (isFaulty()) {
      this.#workers = [];
      await machine.reboot(this.#upTo(60_000));
      this.#excuse();
    } else {
      if (script.client !== undefined && chance.oneIn(2)) {
        script.isClosing = true;
        await machine.finish(script.client.close({ force: true }).then(() => host.service?.stop('closed')));
      }
      machine.killHost(host);
    }
    if (ignoresRecord || !machine.canWrite) this.#excuse();
    machine.canWrite = true;
  }

  /**
   * Runs a holder that renews its session while a full disk or a reboot loses the updates of the node's serving record.
   * Random runs rarely produce this case.
   */
  async #runWithOutdatedRecord(): Promise<void> {
    const machine = this.#machine;
    const isDiskFull = this.#chance.oneIn(2);
    const host = await machine.startHost();
    const { ttlMs } = this.#start(host.process, host, false, 'session');
    await machine.pass(100);
    machine.canWrite = !isDiskFull;
    await machine.pass(Math.min(ttlMs, 15_000));
    machine.canWrite = true;
    this.#excuse();
    this.#killWorkers();
    if (isDiskFull) machine.killHost(host);
    else await machine.reboot(this.#upTo(1000));
    await machine.pass(this.#chance.below(ttlMs));
    await this.#runScript(ttlMs / 2);
  }

  #start(process: SimulatedProcess, host: Host, ignoresRecord: boolean, firstKind?: Kind): Script {
    const machine = this.#machine;
    const startedMs = machine.nowMs;
    const ttlMs = this.#chance.pick([3000, 5000, 15_000, 40_000]);
    const script: Script = { process, ttlMs, renewedMs: startedMs, sentMs: startedMs, isClosing: false };
    const renewals = new Map<unknown, number>();
    let helloMs = startedMs;
    const onMessage = ([type, , stamp]: readonly unknown[], isSent: boolean): void => {
      if (isSent) script.sentMs = machine.nowMs;
      if (type === 'hello') helloMs = machine.nowMs;
      if (type === 'renew' && !renewals.has(stamp)) renewals.set(stamp, machine.nowMs);
      const renewedMs = type === 'renewed' ? renewals.get(stamp) : type === 'attached' ? helloMs : undefined;
      script.renewedMs = Math.max(script.renewedMs, renewedMs ?? 0);
    };
    const work = async (): Promise<void> => {
      const client = await machine.connect(process, ttlMs, onMessage);
      script.client = client;
      if (!ignoresRecord && host.process.isAlive) await this.#tryOverdue(client, host, startedMs);
      if (firstKind !== undefined) await this.#act(firstKind, client, script, host);
      for (let count = this.#chance.below(4); count > 0 && !script.isClosing; count--) {
        await this.#act(this.#chance.pick(KINDS), client, script, host);
        if (this.#chance.oneIn(3))
          await new Promise<void>((resolve) => this.#after(script, this.#upTo(10_000), resolve));
      }
    };
    // Ignore expected errors: calls fail when their client is closed, or when a machine suspend has expired its
    // session.
    work().catch((error: Error & { code?: string }) => {
      if (error.code === undefined || error.code === 'LOCKD_INVALID') machine.world.fail(error);
    });
    return script;
  }

  /** Makes one SDK call, and records when its result is expected to expire. */
  async #act(kind: Kind, client: LockClient, script: Script, host: Host): Promise<void> {
    const machine = this.#machine;
    const chance = this.#chance;
    const name = `name ${++this.#names}`;
    const lengthMs = 1000 + this.#upTo(chance.pick([10_000, 60_000, 600_000]));
    const sentMs = machine.nowMs;
    const lateMs = this.#lateMs;
    const earlierExcuses = this.#excusesMs.length;
    const sinceCall = (ms: number): Bounds => [sentMs + ms, machine.nowMs + ms + lateMs];
    const ofSession = (): Bounds => [
      script.renewedMs + script.ttlMs * GRACE,
      script.sentMs + script.ttlMs * GRACE + lateMs,
    ];
    const claim = (what: string, bounds: () => Bounds, more: Partial<Claim> = {}): Claim => {
      const isOver = (table: LockTable): boolean => !table.isTaken(name);
      // The machine may have been suspended since the deadline began.
      const excusedMs = this.#excusesMs.slice(earlierExcuses).reduce((sum, ms) => sum + ms, 0);
      const added = { what: `${what} of ${lengthMs} ms on ${name}`, isOver, bounds, excusedMs, ...more };
      this.#claims.add(added);
      return added;
    };
    const fixed = (what: string, bounds: Bounds, more: Partial<Claim> = { name }): Claim =>
      claim(what, () => bounds, more);
    /**
     * Expects the expiry of a held lock. The expectation is dropped if the lock is lost, because the SDK then releases
     * it.
     */
    const held = (what: string, lock: HeldLock, hasLockDelay: boolean, bounds: () => Bounds): void => {
      const added = claim(what, bounds, { name, owner: script, hasLockDelay });
      if (lock.signal.aborted) this.#claims.delete(added);
      lock.signal.addEventListener('abort', () => this.#claims.delete(added));
    };
    switch (kind) {
      case 'session':
      case 'lease':
      case 'maxHold': {
        const lockDelay = chance.oneIn(2) ? this.#upTo(60_000) + 1 : 0;
        const lock = await client.acquire(name, {
          ...(kind === 'session' ? {} : { [kind]: lengthMs }),
          ...(lockDelay === 0 ? {} : { lockDelay: `${lockDelay}ms` as const }),
        });
        const own = sinceCall(kind === 'session' ? Number.POSITIVE_INFINITY : lengthMs * GRACE);
        // `lockDelay` applies only once the SDK has confirmed the grant in the log. One more round trip ensures that.
        await client.tryLock(TAKEN);
        held(`${kind} with a lock delay of ${lockDelay} ms`, lock, lockDelay > 0, () => {
          const [earliestMs, latestMs] = earlierOf(own, ofSession());
          return [earliestMs + lockDelay, latestMs + (lockDelay === 0 ? 0 : lockDelay + lateMs)];
        });
        return;
      }
      case 'minHold': {
        const lock = await client.acquire(name, { minHold: `${lengthMs}ms` });
        const bounds = sinceCall(lengthMs);
        await lock.release();
        if (!script.isClosing) fixed(kind, bounds);
        return;
      }
      case 'keyed': {
        const { key } = await client.keyed.acquire(name, { lease: `${lengthMs}ms` });
        const keyed: KeyedLock = { name, key, bounds: sinceCall(lengthMs * GRACE), longestMs: lengthMs };
        keyed.claim = claim(kind, () => keyed.bounds, { name });
        this.#keyed.push(keyed);
        return;
      }
      case 'extend': {
        const live = this.#keyed.filter((each) => this.#claims.has(each.claim as Claim));
        const keyed = live.find(({ bounds, longestMs }) => bounds[0] - sentMs < longestMs / 6) ?? live.at(-1);
        if (keyed === undefined) return;
        // The extend may be applied at any time before its response arrives, so the expiry has no upper bound until
        // then.
        const [earliestMs, latestMs] = keyed.bounds;
        keyed.bounds = [earliestMs, Number.POSITIVE_INFINITY];
        keyed.longestMs = Math.max(keyed.longestMs, lengthMs);
        await client.keyed.extend(keyed.name, keyed.key, `${lengthMs}ms`);
        const extended = sinceCall(lengthMs * GRACE);
        // Each extend may add the tolerated lateness again. If the extend arrives during the lease's grace period, the
        // lock may last for another full grace period, which is a sixth of its longest lease.
        const graceEndsMs = sinceCall(keyed.longestMs / 6)[1];
        keyed.bounds = [Math.max(keyed.bounds[0], extended[0]), Math.max(latestMs, extended[1], graceEndsMs) + lateMs];
        return;
      }
      case 'redis':
        if ((await redisOf(client).set(name, 'value', 'PX', lengthMs, 'NX')) === 'OK') fixed(kind, sinceCall(lengthMs));
        return;
      case 'keep':
      case 'latch': {
        if (kind === 'keep') await client.once(name, { key: 'key', keep: `${lengthMs}ms` }, () => {});
        else await client.latch(name, { count: 2, keep: `${lengthMs}ms` }).countDown('key');
        const isOver = (table: LockTable): boolean => Object.keys(table.inspectJobs(name, 0)).length === 0;
        if (!script.isClosing) fixed(kind, [sentMs + lengthMs, machine.nowMs + lengthMs + KEEP_LATE_MS], { isOver });
        return;
      }
      case 'wait': {
        // Cap the wait, because the SDK splits a longer keyed wait into several requests.
        const waitMs = Math.min(lengthMs, 25_000);
        const isKeyed = chance.oneIn(2);
        const options = { wait: waitMs, metadata: { name } };
        const waiting = isKeyed
          ? client.keyed.acquire(TAKEN, { ...options, lease: '1s' })
          : client.acquire(TAKEN, options);
        let hasEnded = false;
        waiting.catch(() => {
          hasEnded = true;
        });
        await client.tryLock(TAKEN);
        const isOver = (table: LockTable): boolean =>
          !JSON.stringify(table.inspect(TAKEN)?.waiters).includes(`"${name}"`);
        // Do not check the waits of long-lived clients: they resend a keyed wait to each new node, and cancel waits by
        // their own clock.
        if (hasEnded || script.process !== host.process || isOver(host.table as LockTable)) return;
        const own = sinceCall(waitMs);
        // The wait may end a little early, because the SDK subtracts the time that the call has already taken.
        const bounds: Bounds = [own[0] - (machine.nowMs - sentMs) - 1, own[1]];
        const what = isKeyed ? 'keyed wait' : kind;
        const added = claim(what, () => (isKeyed ? bounds : earlierOf(bounds, ofSession())), { isOver, owner: script });
        waiting.catch(() => this.#claims.delete(added));
      }
    }
  }

  /** Checks that the first call of a new process can acquire a lock that should have expired during the downtime. */
  async #tryOverdue(client: LockClient, host: Host, startedMs: number): Promise<void> {
    // Skip expected expiries that are exempt because the wall clock has jumped. The jump may have happened before the
    // node measured its downtime.
    const overdue = this.#overdueAtStart.find(
      ({ name, excusedMs }) => name !== undefined && Number.isFinite(excusedMs),
    );
    this.#checkNotLate(host, startedMs);
    if (overdue?.name === undefined) return;
    this.#overdueAtStart = [];
    const lock = await client.tryLock(overdue.name);
    if (lock === null || lock === undefined) throw new Error(`the first tryLock did not get the ${overdue.what}`);
    this.seen.firstCalls++;
    await lock.release();
  }

  #checkNotEarly(table: LockTable): void {
    for (const claim of this.#claims) {
      if (claim.owner?.isClosing !== true && !claim.isOver(table)) continue;
      this.#claims.delete(claim);
      if (claim.owner?.isClosing === true) continue;
      this.seen.ended++;
      // Tolerate 1 ms, because the monotonic clocks have a resolution of whole milliseconds.
      const earlyMs = claim.bounds()[0] - this.#machine.nowMs;
      if (earlyMs > 1) this.#machine.world.fail(new Error(`the ${claim.what} ended ${earlyMs} ms early`));
    }
  }

  #checkNotLate({ table }: Host, atMs: number): void {
    const late = this.#overdueAt(atMs).find((claim) => !claim.isOver(table as LockTable));
    if (late !== undefined)
      throw new Error(`the ${late.what} lasts ${atMs - late.bounds()[1] - late.excusedMs} ms beyond its margin`);
  }

  #overdueAt(atMs: number): Claim[] {
    return [...this.#claims].filter(
      (claim) => claim.owner?.isClosing !== true && claim.bounds()[1] + claim.excusedMs < atMs,
    );
  }

  /** Allows all currently expected expiries to happen `ms` later. */
  #excuse(ms: number = Number.POSITIVE_INFINITY): void {
    this.#excusesMs.push(ms);
    for (const claim of this.#claims) claim.excusedMs += ms;
  }

  #jump(): void {
    const chance = this.#chance;
    this.#machine.wallOriginMs += chance.pick([-1, 1]) * this.#upTo(chance.pick([3000, 100_000, 86_400_000]));
    this.#excuse();
  }

  #killWorkers(): void {
    for (const { process } of this.#workers.splice(0)) this.#machine.kill(process);
  }

  #after({ process }: Script, delayMs: number, callback: () => void): void {
    process.clock.after(delayMs, () => {
      callback();
      this.#machine.world.touch();
    });
  }

  /** A random duration. Short ones are likelier. */
  #upTo(longestMs: number): number {
    return this.#chance.below(1 + this.#chance.below(longestMs));
  }
}

function earlierOf(one: Bounds, other: Bounds): Bounds {
  return [Math.min(one[0], other[0]), Math.min(one[1], other[1])];
}

function redisOf(client: LockClient): Record<'set' | 'setnx', (...args: unknown[]) => Promise<unknown>> {
  return redisForLocks(client, { onError: () => {} });
}

async function check(hasFaults: boolean, rareSeed: number): Promise<void> {
  const seen = { ended: 0, firstCalls: 0 };
  const property = fc.property(fc.noBias(fc.noShrink(fc.nat())), async (seed) => {
    const scenario = new Scenario(seed, hasFaults);
    await scenario.run();
    seen.ended += scenario.seen.ended;
    seen.firstCalls += scenario.seen.firstCalls;
  });
  await fc.assert(property, { numRuns, examples: [[rareSeed], [SEED_WITH_FIRST_CALLS]] });
  expect(seen.ended).toBeGreaterThan(0);
  expect(seen.firstCalls).toBeGreaterThan(0);
}

test(
  'an embedded single node expires no deadline early or late under random downtime, kills, machine suspends and restarts (guarantee 6)',
  { timeout: 600_000 },
  // This seed suspends the machine during a release.
  () => check(false, 271161952),
);

test(
  'an embedded single node expires no deadline early under reboots, clock jumps, a full disk and runs that ignore the serving record (guarantee 6)',
  { timeout: 600_000 },
  // This seed cuts the power directly after a node has caught up on its downtime.
  () => check(true, 174164267),
);
