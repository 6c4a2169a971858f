/**
 * The other worlds are so busy that a cluster leaves its first term and its initial snapshot within seconds. A real
 * cluster can keep both for months. So a seed of the world `lives` is one *life* of a cluster, which starts as in
 * production: with one to five initial members, a first log index that is taken from the clock, and the default
 * timeouts. Sometimes an initial member does not start, so the operator needs `--found`. Half of the seeds copy the log
 * in small messages, two fifths compact it after a few records, and a fifth use `--autopilot`.
 *
 * An operator then follows docs/deploy/standalone.md through two to seven procedures, with the real admin operations.
 * The operator adds, removes, replaces and moves members, under old and new names and addresses. Replaced and removed
 * machines can boot again with their data. In half of the seeds, a replaced machine may be only cut off or frozen, also
 * as the leader, and another member may miss the replacement with it. One client holds a lock throughout, and two
 * compete for a lock and for jobs.
 *
 * Besides that, a life has only one to three faults: crashes, network partitions, a frozen leader or an interrupted
 * command. Each strikes at a step of the bootstrap or of a procedure, such as the installation of a snapshot. If that
 * step never occurs, the fault strikes after the last procedure. A crashed member may stay down through later
 * procedures. Between procedures, an only member is also restarted. `--outline` prints the procedures and the faults.
 */
import { Chance, type World } from '@lockd/raft/testing';
import { clientUrlOf, Internet } from 'lockd/service';
import { SECOND_US } from '../raft/member-faults.ts';
import { JobBook } from '../service/restores/job-book.ts';
import { OneHistory } from '../service/restores/one-history.ts';
import type { InjectedFault, Limits, Print, SimulationRequest, SimulationResult } from '../simulation.ts';
import { FaultInjector } from '../world/fault-injector.ts';
import { activeNoise, limited, type NoiseSources } from '../world/noise.ts';
import { type Run, type RunParts, runOnce } from '../world/run.ts';
import { AnchorClient, WorkerClient } from './clients.ts';
import { DeposedLeaders } from './deposed-leaders.ts';
import { Faults, LIFE_FAULTS } from './faults.ts';
import { Judge } from './judge.ts';
import type { Machine, MachineContext } from './machine.ts';
import { Operator } from './operator.ts';
import { type Procedure, Procedures } from './procedures.ts';
import { HOSTS, Site } from './site.ts';

/** The SDK's default. */
const TTL_MS = 15_000;
/** Far longer than the steps of a life may take together. */
const LIFE_US = 3_600 * SECOND_US;
/** The chance that a procedure gets one more of the run's faults, in thousandths. The last one gets those that are left. */
const FAULT_ODDS: Readonly<Partial<Record<Procedure, number>> & Record<'bootstrap' | 'other', number>> = {
  bootstrap: 300,
  add: 150,
  replace: 500,
  'replace two': 500,
  other: 300,
};

interface LifeProfile {
  /** The number of founders. */
  readonly nodes: number;
  /** The number of clients, besides the one that holds a lock throughout. */
  readonly clients: number;
  readonly procedures: number;
  readonly faults: ReadonlySet<string>;
  readonly hasReturns: boolean;
  readonly hasAutopilot: boolean;
  readonly hasSmallAppends: boolean;
  readonly hasFalseLosses: boolean;
  readonly compactsAfter: number | undefined;
}

const NOISE: NoiseSources<LifeProfile> = {
  returns: () => ({ hasReturns: false }),
  autopilot: () => ({ hasAutopilot: false }),
  appends: () => ({ hasSmallAppends: false }),
  predecessors: () => ({ hasFalseLosses: false }),
  compaction: () => ({ compactsAfter: undefined }),
};

/**
 * Runs the life of a standalone cluster: its bootstrap, and several procedures of the manual. Faults are few, and most
 * lives have production's settings, because elections and snapshots erase the state in which a quiet cluster lives for
 * months.
 */
export function simulateLives(request: SimulationRequest, print?: Print): Promise<SimulationResult> {
  const { seed, limits = {} } = request;
  const chance = Chance.of(seed, 'life');
  const founders = chance.pick([1, 1, 1, 2, 3, 3, 4, 5, 5, 5]);
  const drawn: LifeProfile = {
    nodes: request.nodes ?? founders,
    clients: 2,
    procedures: chance.between(2, 5) + Math.max(0, 3 - founders),
    faults: new Set(LIFE_FAULTS),
    hasReturns: !chance.oneIn(4),
    hasAutopilot: chance.oneIn(5),
    hasSmallAppends: chance.oneIn(2),
    hasFalseLosses: chance.oneIn(2),
    compactsAfter: chance.pick([8, 30, undefined, undefined, undefined]),
  };
  const profile = limited(drawn, NOISE, request);
  const drawing = { ...profile, noise: activeNoise(profile, NOISE) };
  return runOnce(request, print, drawing, (parts) => new Life(seed, parts, profile, limits));
}

class Life implements Run {
  readonly #world: World;
  readonly #profile: LifeProfile;
  readonly #limits: Limits;
  readonly #chance: Chance;
  readonly #site: Site;
  readonly #operator: Operator;
  readonly #procedures: Procedures;
  readonly #injector: FaultInjector;
  readonly #faults: Faults;
  readonly #judge: Judge;
  readonly #deposed: DeposedLeaders;
  readonly #anchor: AnchorClient;
  readonly #workers: readonly WorkerClient[];

  constructor(seed: number, parts: RunParts, profile: LifeProfile, limits: Limits) {
    const { world, counters } = parts;
    const chance = Chance.of(seed, 'lives');
    this.#world = world;
    this.#profile = profile;
    this.#limits = limits;
    this.#chance = chance;
    const shape = { minDelayUs: 100, maxDelayUs: 1_500, retransmitPerMille: 0, extraDelayUs: 0 };
    const internet = new Internet(world, chance.split('internet'), shape, counters);
    const judge = new Judge(parts);
    const machines: MachineContext = {
      ...parts,
      ...profile,
      internet,
      onTransition: (machine, event) => {
        judge.onTransition(machine, event);
        this.#deposed.onTransition(event);
        this.#faults.onTransition(machine, event);
      },
      applies: (machine, index, term, entry) => judge.applies(machine, index, term, entry),
      compare: ({ label }, index, stateHash) => judge.truth.compare(label, index, stateHash),
    };
    const site = new Site(profile.nodes, machines, chance.split('site'));
    const onCommand = (): void => this.#faults.onCommand();
    const onRemoved = (name: string): void => judge.directories.requireConfirmedRemoval(name);
    const operator = new Operator({ ...parts, internet, site, onCommand, onRemoved }, chance.split('operator'));
    const onRetired = (machine: Machine): void => this.#planReturn(machine);
    // No fault comes by the clock, so the schedule is empty.
    const schedule = { enabled: [], everyUs: 0, untilUs: 0, chance, ambushChance: chance.split('faults'), limits };
    const injector = new FaultInjector(parts, schedule);
    this.#site = site;
    this.#operator = operator;
    this.#injector = injector;
    this.#judge = judge;
    this.#deposed = new DeposedLeaders({ ...parts, internet, site });
    const hide: Faults['hide'] = (hidden, itsChance) => this.#faults.hide(hidden, itsChance);
    const procedures = { ...profile, site, operator, counters, hide, onRetired };
    this.#procedures = new Procedures(procedures, chance.split('procedures'));
    this.#faults = new Faults({ ...profile, world, internet, injector, site, operator });
    const clients = {
      ...parts,
      seed,
      internet,
      judge,
      ttlMs: TTL_MS,
      history: new OneHistory(world, counters, TTL_MS),
      jobs: new JobBook(),
      currentEndpoints: () => site.members.map(({ host }) => clientUrlOf(host)),
      scrapRivalFounders: () => site.scrapRivalFounders(),
      allEndpoints: HOSTS.map(clientUrlOf),
    };
    this.#anchor = new AnchorClient('c0', clients);
    this.#workers = Array.from({ length: profile.clients }, (_, at) => new WorkerClient(`c${at + 1}`, clients));
  }

  get injectedFaults(): readonly InjectedFault[] {
    return this.#injector.cameAbout;
  }

  chaos(): Promise<void> {
    const { procedures } = this.#profile;
    const { untilMs } = this.#limits;
    if (untilMs !== undefined) this.#world.at(1000 * untilMs, () => this.#injector.end());
    const chance = this.#chance.split('plan');
    let faults = chance.pick([1, 2, 2, 3, 3, 3]);
    return this.#play(async () => {
      for (const client of [this.#anchor, ...this.#workers]) client.start();
      for (let number = 0; number <= procedures; number += 1) {
        const procedure = number === 0 ? undefined : this.#procedures.choose();
        const odds = procedure === undefined ? FAULT_ODDS.bootstrap : (FAULT_ODDS[procedure] ?? FAULT_ODDS.other);
        for (; faults > 0 && (number === procedures || chance.perMille(odds)); faults -= 1) this.#arm(number);
        await (procedure === undefined ? this.#procedures.bootstrap() : this.#procedures.perform(procedure));
        this.#compareDirectories();
        await this.#operator.until('the first grant', () => this.#anchor.isHolding);
        await this.#faults.restartOnlyMember(this.#profile.faults);
        if (number === procedures) this.#faults.strikeRest();
        await this.#operator.sleep(chance.pick([0, 50, 500]));
      }
      await this.#operator.until('the last fault', () => this.#faults.isQuiet);
    });
  }

  conclude(): Promise<void> {
    this.#injector.end();
    return this.#play(async () => {
      await this.#procedures.complete();
      const sinceUs = this.#world.nowUs;
      await this.#operator.until('the last grants', () => this.#workers.every(({ servedUs }) => servedUs >= sinceUs));
      this.#compareDirectories();
      await this.#anchor.release();
    });
  }

  abandon(): void {
    for (const client of [this.#anchor, ...this.#workers]) client.finish();
    this.#operator.leave();
    this.#deposed.leave();
  }

  #compareDirectories(): void {
    for (const machine of this.#site.present) this.#judge.directories.compare(machine);
  }

  #arm(procedure: number): void {
    const ambush = this.#injector.ambush('procedure', String(procedure), 1000);
    if (ambush !== undefined) this.#faults.arm(ambush, this.#profile.faults);
  }

  /** A retired machine may boot during its replacement, during a later procedure, or only in a fault. */
  #planReturn(machine: Machine): void {
    const chance = this.#chance.split(`return ${this.#site.machines.indexOf(machine)}`);
    const withinUs = chance.pick([200_000, 2 * SECOND_US, 2 * SECOND_US, undefined]);
    if (this.#profile.hasReturns && withinUs !== undefined)
      this.#world.in(chance.below(withinUs), () => this.#site.boot(machine));
  }

  async #play(program: () => Promise<void>): Promise<void> {
    const world = this.#world;
    let isOver = false;
    world.in(0, () => {
      world.touch();
      program().then(
        () => (isOver = true),
        (error: unknown) => world.fail(error),
      );
    });
    await world.run(world.nowUs + LIFE_US, () => isOver);
    if (!isOver) throw new Error('the life does not end');
  }
}
