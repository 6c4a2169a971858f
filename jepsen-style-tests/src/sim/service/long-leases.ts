/**
 * Leases of minutes, whose holders never release them, under leaders that last seconds. A waiter for each name shows
 * when the lease has ended. That must be neither before its holder stops relying on it, nor after its documented bound.
 */

import type { LockClient } from '@lockd/client';
import { withGrace } from '@lockd/client/protocol';
import { redisForLocks } from '@lockd/client/redis';
import { nodeId } from '@lockd/raft';
import { Chance, SimulatedProcess } from '@lockd/raft/testing';
import { clientUrlOf, Internet, LATEST_LEVEL } from 'lockd/service';
import type { Exemption } from '../../checker/exemptions.ts';
import { latestEndNs, UNCERTAIN_AGE_NS } from '../../checker/expiry-bound.ts';
import { period } from '../../periods.ts';
import { RaftChecker } from '../raft/checker.ts';
import { SECOND_US } from '../raft/member-faults.ts';
import type { InjectedFault, Print, SimulationRequest, SimulationResult } from '../simulation.ts';
import { Founding } from '../world/founding.ts';
import { type Run, type RunParts, runOnce } from '../world/run.ts';
import { Violation } from '../world/violation.ts';
import { connectSimulated } from './connect-simulated.ts';
import { LogTrace } from './log-trace.ts';
import { CORRECTION_PPM, drawServiceProfile, type ServiceProfile } from './profile.ts';
import { type NodeContext, ServiceNode } from './service-node.ts';
import { Truth } from './truth.ts';
import { Versions } from './versions.ts';

const KINDS = ['lease', 'maxHold', 'keyed', 'Redis key'] as const;
const FAULTS = ['leadership handed over', 'leader killed', 'leader without power', 'all nodes down at once'] as const;
/** Each kind gets one lease with each of these numbers of extends. */
const EXTEND_COUNTS = [0, 1, 4];
/** No session expires during a run, so only a lease's own deadline can end it. */
const SESSION_TTL_MS = 3_600_000;
/** The time in which a healthy cluster answers a call, or a broken one elects a leader. */
const ANSWER_US = 30 * SECOND_US;
/** The time that the waiter may need to reconnect, and to receive its grant. */
const SLACK_NS = 3e9;
const ROUNDING_NS = 5e6;
const DRIFT = CORRECTION_PPM / 1e6;

interface Lease {
  readonly name: string;
  readonly kind: (typeof KINDS)[number];
  readonly holder: SimulatedProcess;
  /** The grant and the extends that still count: when each was sent and answered, and its length with the grace. */
  periods: { readonly sentNs: number; readonly answeredNs: number; readonly keptNs: number }[];
  extend?: ((lengthMs: number) => Promise<unknown>) | undefined;
  extendsLeft: number;
}

export function simulateLongLeases(request: SimulationRequest, print?: Print): Promise<SimulationResult> {
  const drawn = drawServiceProfile(request.seed, [], request.nodes ?? 3);
  const profile = { ...drawn, smallBounds: [], streams: { ...drawn.streams, retransmitPerMille: 0 } };
  const drawing = { nodes: profile.nodes, clients: 1, noise: [] };
  return runOnce(request, print, drawing, (parts) => new LongLeases(request.seed, parts, profile));
}

class LongLeases implements Run {
  /** Shrinking cannot omit the faults of this run. */
  readonly injectedFaults: readonly InjectedFault[] = [];
  readonly #context: NodeContext;
  readonly #chance: Chance;
  readonly #nodes: readonly ServiceNode[];
  readonly #running = new Set<Lease>();
  readonly #leadersSinceNs: number[] = [];
  readonly #outages: Exemption[] = [];

  constructor(seed: number, parts: RunParts, profile: ServiceProfile) {
    const { world, trace, counters } = parts;
    const chance = Chance.of(seed, 'long leases');
    const ignore = (): void => {};
    const events = { asksHolders: ignore, granted: ignore, endedByItself: ignore, sessionExpired: ignore };
    this.#chance = chance;
    this.#context = {
      ...parts,
      profile,
      internet: new Internet(world, chance.split('internet'), profile.streams, counters),
      checker: new RaftChecker(),
      truth: new Truth(new LogTrace(world, trace, events), counters),
      versions: new Versions(world, chance.split('versions'), false),
      founding: new Founding(seed, world, counters),
      diskChance: chance.split('disks'),
      clockChance: chance.split('clocks'),
      nodeChance: chance.split('nodes'),
      onTransition: (_, event) => {
        if (event.type === 'role' && event.state.role === 'leader') this.#leadersSinceNs.push(this.#nowNs);
      },
      onExpiryStored: ignore,
      onOldExpiries: ignore,
    };
    const members = Array.from({ length: profile.nodes }, (_, position) => nodeId(`n${position + 1}`));
    this.#nodes = members.map((id) => new ServiceNode(id, members, this.#context));
    this.#context.checker.founded();
  }

  async chaos(): Promise<void> {
    const { world, truth } = this.#context;
    const areAllFast = this.#chance.oneIn(2);
    for (const node of this.#nodes) {
      node.correctClock(areAllFast || this.#chance.oneIn(2) ? CORRECTION_PPM : -CORRECTION_PPM);
      node.start();
    }
    await this.#until('the cluster starts', () => truth.table.level === LATEST_LEVEL);
    const { client: waiter } = await this.#connect('waiter');
    for (const kind of KINDS) for (const count of EXTEND_COUNTS) await this.#grant(kind, count, waiter);
    while (this.#running.size > 0) {
      await world.run(world.nowUs + this.#chance.between(8 * SECOND_US, 20 * SECOND_US));
      for (const lease of this.#running) this.#checkBound(lease);
      for (const lease of this.#running) await this.#extendSometimes(lease);
      await this.#changeLeader();
    }
  }

  async conclude(): Promise<void> {
    for (const node of this.#nodes) node.takeCounters();
  }

  abandon(): void {}

  async #grant(kind: Lease['kind'], extendsLeft: number, waiter: LockClient): Promise<void> {
    const name = `${kind} ${extendsLeft}`;
    const { client, process } = await this.#connect(`holder${this.#running.size}`);
    const lease: Lease = { name, kind, holder: process, periods: [], extendsLeft };
    await this.#restart(lease, this.#chance.between(100_000, 200_000), async (lengthMs) => {
      lease.extend = await acquire(client, lease, lengthMs);
    });
    this.#running.add(lease);
    waiter
      .withLock(name, { wait: Number.POSITIVE_INFINITY }, () => this.#onEnd(lease))
      .catch((error: unknown) => this.#context.world.fail(error));
  }

  async #extendSometimes(lease: Lease): Promise<void> {
    const { extend, kind, holder } = lease;
    const restMs = (earliestEndNs(lease) - this.#nowNs) / 1e6;
    // Only a keyed lock can be extended within its grace. Such a short extend leaves no time in the log.
    const isLate = restMs < 45_000;
    if (extend === undefined || lease.extendsLeft === 0 || (isLate && kind !== 'keyed') || restMs < 1000) {
      // A live client would release its expired lock itself.
      if (!holder.isAlive) return;
      holder.die();
      this.#context.internet.ended(holder, 'closed');
    } else if (isLate || this.#chance.oneIn(4)) {
      lease.extendsLeft -= 1;
      await this.#restart(lease, isLate ? this.#chance.between(10_000, 25_000) : 120_000, extend);
    }
  }

  /** Makes the call that grants or extends the lease, and notes the period that it starts. */
  async #restart(lease: Lease, lengthMs: number, call: (lengthMs: number) => Promise<unknown>): Promise<void> {
    const sentNs = this.#nowNs;
    await this.#await(`${lease.name} gets ${lengthMs} ms`, call(lengthMs));
    const keptNs = 1e6 * (lease.kind === 'Redis key' ? lengthMs : withGrace(lengthMs));
    // Only the extend of a keyed lock never shortens it.
    if (lease.kind !== 'keyed') lease.periods = [];
    lease.periods.push({ sentNs, answeredNs: this.#nowNs, keptNs });
  }

  #onEnd(lease: Lease): void {
    const earlyNs = earliestEndNs(lease) - this.#nowNs;
    if (earlyNs > 0) throw new Violation('leases last', `${lease.name} ends ${Math.ceil(earlyNs / 1e6)} ms early`);
    this.#running.delete(lease);
    this.#context.counters.add('long lease ended');
  }

  #checkBound({ name, periods }: Lease): void {
    // New leaders may extend an extended keyed lock by a seventh, by a seventh of that, and so on.
    const longestNs = Math.max(...periods.map(({ keptNs }) => keptNs));
    const moreNs = periods.length === 1 ? 0 : longestNs / 6 + 2 * UNCERTAIN_AGE_NS;
    const faults = { leadersSinceNs: this.#leadersSinceNs, exemptions: this.#outages };
    const endsNs = periods.map(({ answeredNs, keptNs }) =>
      latestEndNs(answeredNs, (keptNs + moreNs) / (1 - DRIFT), this.#nowNs, faults),
    );
    const lateNs = this.#nowNs - Math.max(...endsNs) - SLACK_NS;
    if (lateNs <= 0) return;
    const what = `${name} is held ${Math.ceil(lateNs / 1e6)} ms beyond its bound, under leader ${this.#leadersSinceNs.length}`;
    throw new Violation('expiry upper bound', what);
  }

  async #changeLeader(): Promise<void> {
    const { world, trace, counters } = this.#context;
    const [fromNs, leaderCount] = [this.#nowNs, this.#leadersSinceNs.length];
    const fault = this.#chance.pick(FAULTS);
    trace.event(world.nowUs, 'nemesis', 'strikes', () => fault);
    counters.add(`fault: ${fault}`);
    for (const node of this.#nodes.filter(({ isLeader }) => isLeader || fault === 'all nodes down at once')) {
      if (fault === 'leadership handed over') node.process?.arrive(() => node.driver?.transferLeadership(undefined));
      else if (fault === 'leader killed') node.kill();
      else node.losePower();
      world.in(this.#chance.between(1000, SECOND_US), () => node.start());
    }
    const isServing = (): boolean =>
      this.#nodes.some(({ service, isLeader }) => isLeader && service?.isServing === true);
    await this.#until('a new leader serves', () => this.#leadersSinceNs.length > leaderCount && isServing());
    this.#outages.push({ fromNs, toNs: this.#nowNs });
  }

  async #connect(host: string): Promise<{ client: LockClient; process: SimulatedProcess }> {
    const process = new SimulatedProcess(host, this.#context.world, { originMs: 0, ratePpm: 0 });
    const context = {
      ...this.#context,
      ttlMs: SESSION_TTL_MS,
      endpoints: this.#nodes.map(({ id }) => clientUrlOf(id)),
    };
    const connecting = connectSimulated(host, process, context, this.#chance.split(host), {});
    return { client: await this.#await(`${host} connects`, connecting), process };
  }

  async #await<Value>(what: string, promise: Promise<Value>): Promise<Value> {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => (isSettled = true));
    this.#context.world.touch();
    await this.#until(what, () => isSettled);
    return promise;
  }

  async #until(what: string, isDone: () => boolean): Promise<void> {
    const { world, trace } = this.#context;
    await world.run(world.nowUs + ANSWER_US, isDone);
    if (!isDone()) throw new Violation('liveness', `not within ${ANSWER_US / SECOND_US} s: ${what}`);
    trace.event(world.nowUs, 'clients', what);
  }

  get #nowNs(): number {
    return this.#context.world.nowUs * 1000;
  }
}

/** Takes the lock, and returns the call that extends it, if there is one. */
async function acquire(client: LockClient, { kind, name }: Lease, lengthMs: number): Promise<Lease['extend']> {
  if (kind === 'keyed') {
    const { key } = await client.keyed.acquire(name, { key: `the key of the lock ${name}`, lease: period(lengthMs) });
    return (ms) => client.keyed.extend(name, key, period(ms));
  }
  if (kind === 'Redis key') {
    type Command = (...args: readonly (string | number)[]) => Promise<unknown>;
    const redis = redisForLocks<Record<'set' | 'pexpire', Command>>(client);
    await redis.set(name, 'value', 'PX', lengthMs, 'NX');
    return (ms) => redis.pexpire(name, ms);
  }
  const lock = await client.acquire(name, { [kind]: lengthMs });
  return kind === 'lease' ? (ms) => lock.extend(ms) : undefined;
}

/** When the lease ends if every leader's clock is as fast as the guarantees allow. */
function earliestEndNs({ periods }: Lease): number {
  return Math.max(...periods.map(({ sentNs, keptNs }) => sentNs + keptNs / (1 + DRIFT))) - ROUNDING_NS;
}
