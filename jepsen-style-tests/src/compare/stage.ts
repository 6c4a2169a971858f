import type { ConnectOptions, Transport } from '@lockd/client';
import { Chance, SimulatedProcess, World } from '@lockd/raft/testing';
import { initCluster, simulatedTransport } from 'lockd/service';
import { clientUrlAt, dialerOf, type Surroundings } from '../sim/embedded/context.ts';
import { Fleet } from '../sim/embedded/fleet.ts';
import { Judge } from '../sim/embedded/judge.ts';
import { Network } from '../sim/embedded/network.ts';
import { Volume } from '../sim/embedded/volume.ts';
import type { Print } from '../sim/simulation.ts';
import { Counters } from '../sim/world/counters.ts';
import { Trace } from '../sim/world/trace.ts';
import { Instance } from './instance.ts';
import { Wait } from './wait.ts';
import { Workload } from './workload.ts';

const POLL_MS = 100;
const BOOTSTRAP_MS = 30_000;
const CONTENDED_PER_SECOND = 60;
const PROXY = clientUrlAt('proxy');

/** The comparison measures availability. Its judge gets no entries, so it cannot check safety. */
class NoJudge extends Judge {
  override fail(): void {}
}

/** The instances and clients of one run. */
export class Stage {
  readonly context: Surroundings;
  readonly workloads: Workload[] = [];
  /** The waits that have begun since the bootstrap. */
  readonly waits: Record<'firstLock' | 'deadHolder' | 'contended', Wait[]> = {
    firstLock: [],
    deadHolder: [],
    contended: [],
  };
  readonly #chance: Chance;
  readonly #started: Instance[] = [];

  constructor(seed: number, print?: Print) {
    const parts = { world: new World(), trace: new Trace(print), counters: new Counters() };
    const shape = { minDelayUs: 100, maxDelayUs: 1000, retransmitPerMille: 0, extraDelayUs: 0 };
    this.#chance = Chance.of(seed, 'comparison');
    const internet = new Network(parts.world, this.#chance.split('network'), shape, parts.counters);
    this.context = { ...new Fleet(seed, parts).context, internet, judge: new NoJudge(parts) };
  }

  get nowMs(): number {
    return Math.floor(this.context.world.nowUs / 1000);
  }

  /** The running instances, oldest first. */
  get instances(): Instance[] {
    return this.#started.filter(({ process }) => process.isAlive);
  }

  get urls(): string[] {
    return this.instances.map(({ url }) => url);
  }

  /** The running instances: first the leader, then the other voters, then the rest. */
  get byRole(): Instance[] {
    return this.instances.sort((one, other) => rankOf(one) - rankOf(other));
  }

  /** Starts a new instance, or an earlier one with its address and disk. */
  start(earlier?: Instance): void {
    const name = `h${this.#started.length + 1}`;
    const chance = this.#chance.split(name);
    const volume = earlier?.volume ?? new Volume(this.context, chance.split('volume'));
    const instance = new Instance(this, earlier?.host ?? name, volume, chance);
    this.#started.push(instance);
    this.workloads.push(instance.workload);
  }

  /** Starts a client that reaches only a round-robin proxy, whose first choice is `first`. */
  startBehindProxy(first: Instance): void {
    const { workload, target } = this.#outsider(
      `c${this.workloads.length + 1}`,
      this.instances.indexOf(first),
      'proxy',
    );
    this.workloads.push(workload);
    this.after(0, () => workload.start(this.beginWait('firstLock'), target));
  }

  /** Measures the time until a waiter gets this holder's lock. It is outside the fleet, so that it survives a deploy. */
  awaitLockOf({ heldName }: Workload): void {
    if (heldName === undefined) return;
    const wait = this.beginWait('deadHolder');
    const { workload, target } = this.#outsider(`w${this.waits.deadHolder.length}`, 0, 'all');
    this.after(0, () => workload.waitFor(heldName, target).then(() => wait.end()));
  }

  /** Makes random clients call for one name, even if earlier calls still wait. Returns a function that ends this. */
  contend(): () => void {
    const chance = this.#chance.split('contention');
    let isOver = false;
    const call = async (): Promise<void> => {
      if (isOver) return;
      this.after(chance.between(0, Math.round(2000 / CONTENDED_PER_SECOND)), call);
      const wait = this.beginWait('contended');
      const callers = this.workloads.filter(({ isActive, heldName }) => isActive && heldName !== undefined);
      if (callers.length > 0) await chance.pick(callers).contend(wait);
    };
    this.after(0, call);
    return () => {
      isOver = true;
    };
  }

  beginWait(kind: keyof Stage['waits']): Wait {
    const wait = new Wait(this);
    this.waits[kind].push(wait);
    return wait;
  }

  /** Creates a cluster, and waits until it has three voters, and every instance is ready and gets locks. */
  async bootstrap(size: number): Promise<void> {
    for (let count = 0; count < size; count++) this.start();
    const process = new SimulatedProcess('operator', this.context.world, { originMs: 0, ratePpm: 0 });
    const dialer = dialerOf(this.context, { host: 'operator', process, usesPromises: true });
    this.after(500, () => initCluster({}, { ...dialer, notify() {}, discover: async () => this.urls }));
    const isReady = (): boolean =>
      this.instances.filter((instance) => rankOf(instance) < RANK.other).length === 3 &&
      this.instances.every(
        ({ controller, workload }) => workload.grantedMs > 0 && controller?.report().state === 'ready',
      );
    if (!(await this.within(BOOTSTRAP_MS, isReady))) throw new Error('the cluster did not become ready');
    // These waited for the operator.
    this.waits.firstLock = [];
    // Faults should meet every phase of the heartbeats.
    await this.pass(this.#chance.below(1000));
  }

  /** Makes every client take a lock after `ms`, so that a pause that begins then is measured in full. */
  probeAfter(ms: number): void {
    for (const workload of this.workloads) this.after(ms, () => workload.probe());
  }

  /** Runs `action` as an event of the simulation. An error fails the run. */
  after(ms: number, action: () => unknown): void {
    const { world } = this.context;
    world.in(1000 * ms, () => {
      world.touch();
      Promise.resolve(action()).catch((error: unknown) => world.fail(error));
    });
  }

  pass(ms: number): Promise<void> {
    const { world } = this.context;
    return world.run(world.nowUs + 1000 * ms);
  }

  /** Passes time until `isDone` returns true, but at most `limitMs`. Resolves to whether it did. */
  async within(limitMs: number, isDone: () => boolean): Promise<boolean> {
    for (let passedMs = 0; passedMs < limitMs && !isDone(); passedMs += POLL_MS) await this.pass(POLL_MS);
    return isDone();
  }

  log(who: string, what: string, fields?: object): void {
    this.context.trace.event(this.context.world.nowUs, who, what, fields && (() => JSON.stringify(fields)));
  }

  /** Prepares a client whose endpoint is a round-robin proxy. If it reaches `'all'`, it can follow the leader. */
  #outsider(
    host: string,
    firstBackend: number,
    reaches: 'proxy' | 'all',
  ): { workload: Workload; target: ConnectOptions } {
    const { world, internet } = this.context;
    const process = new SimulatedProcess(host, world, { originMs: 0, ratePpm: 0 });
    const direct = simulatedTransport(internet, { host, process, usesPromises: true }, ['lockd.v1.msgpack']);
    let next = firstBackend;
    // Nothing listens at the proxy's own address.
    const route = (url: string): string => {
      if (url === PROXY) return this.urls[next++ % this.urls.length] ?? PROXY;
      return reaches === 'all' ? url : PROXY;
    };
    const transport: Transport = { open: (url, handler) => direct.open(route(url), handler) };
    internet.lit(host);
    return {
      workload: new Workload(this, host, process, this.#chance.split(host)),
      target: { endpoints: [PROXY], transport },
    };
  }
}

const RANK = { leader: 0, voter: 1, other: 2 };

function rankOf({ controller }: Instance): number {
  const status = controller?.service?.driver.status();
  if (status?.role === 'leader') return RANK.leader;
  return status?.configuration.voters.includes(status.id) === true ? RANK.voter : RANK.other;
}
