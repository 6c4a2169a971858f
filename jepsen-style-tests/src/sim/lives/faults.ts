import { membersOf, type TraceEvent } from '@lockd/raft';
import type { Chance, World } from '@lockd/raft/testing';
import type { Internet } from 'lockd/service';
import { SECOND_US } from '../raft/member-faults.ts';
import { StreamCuts } from '../service/stream-cuts.ts';
import type { Drawn, FaultInjector } from '../world/fault-injector.ts';
import { Violation } from '../world/violation.ts';
import type { Machine } from './machine.ts';
import type { Operator } from './operator.ts';
import { pickByWeight } from './pick-by-weight.ts';
import { HOSTS, type Site } from './site.ts';

/** The faults of a life, with their weights. The subjects are the members that the current procedure is about. */
const FAULT_WEIGHTS = {
  'leader crashes': 2,
  'leader freezes': 1,
  'leader cut off': 1,
  'subjects crash': 2,
  'subjects cut off': 2,
  'subjects cut off with stale nodes': 2,
  'all nodes crash': 1,
  'member stays down': 4,
  'one link cut': 1,
  'command interrupted': 1,
} as const;
type Fault = keyof typeof FAULT_WEIGHTS;
/** This fault strikes between two procedures, besides the others. */
export const ONLY_MEMBER_RESTARTS = 'only member restarts';
export const LIFE_FAULTS: readonly string[] = [...Object.keys(FAULT_WEIGHTS), ONLY_MEMBER_RESTARTS];

/** The steps at which a fault strikes: at one of the first `times` occurrences after it was armed. */
const STEPS = {
  command: { weight: 1, times: 3 },
  'subject-starts': { weight: 1, times: 2 },
  'subject-installs': { weight: 3, times: 1 },
  'subject-stores': { weight: 2, times: 6 },
  configuration: { weight: 1, times: 10 },
  election: { weight: 1, times: 4 },
  commit: { weight: 1, times: 8 },
} as const;
type Step = keyof typeof STEPS;

interface Armed {
  readonly drawn: Drawn;
  readonly step: Step;
  left: number;
}

export interface FaultsContext {
  readonly world: World;
  readonly internet: Internet;
  readonly injector: FaultInjector;
  readonly site: Site;
  readonly operator: Operator;
  /** Whether retired machines may boot in this run. */
  readonly hasReturns: boolean;
}

/** Arms faults for a step of a procedure, and carries them out. */
export class Faults {
  readonly #context: FaultsContext;
  readonly #cuts: StreamCuts;
  #armed: Armed[] = [];
  #untilUs = 0;

  constructor(context: FaultsContext) {
    this.#context = context;
    this.#cuts = new StreamCuts(context.internet, context.injector);
  }

  /** Whether the last crash or cut is over. An absent member does not count. */
  get isQuiet(): boolean {
    return this.#context.world.nowUs > this.#untilUs;
  }

  /** Arms a fault of one of these kinds. If its step does not occur in the current procedure, it waits for the next. */
  arm({ name, chance }: Omit<Drawn, 'fault'>, kinds: ReadonlySet<string>): void {
    const faults = Object.keys(FAULT_WEIGHTS).filter((fault) => kinds.has(fault)) as Fault[];
    if (faults.length === 0) return;
    const drawn = { name, chance, fault: pickByWeight(chance, faults, (fault) => FAULT_WEIGHTS[fault]) };
    const step = pickByWeight(chance, Object.keys(STEPS) as Step[], (each) => STEPS[each].weight);
    this.#armed.push({ drawn, step, left: drawn.chance.between(1, STEPS[step].times) });
  }

  /** Carries out the faults whose step has not come. */
  strikeRest(): void {
    for (const { drawn } of this.#armed.splice(0)) this.#strike(drawn, undefined);
  }

  /**
   * Sometimes restarts an only member up to four times, and cuts most of those starts short. It must then continue at
   * the current time.
   */
  async restartOnlyMember(kinds: ReadonlySet<string>): Promise<void> {
    const { injector, site, operator } = this.#context;
    const [machine] = site.members;
    const configuration = machine?.service?.driver.status().configuration;
    if (machine === undefined || configuration === undefined || membersOf(configuration).length > 1) return;
    const drawn = kinds.has(ONLY_MEMBER_RESTARTS) ? injector.ambush('only member', 'restart', 600) : undefined;
    if (drawn === undefined) return;
    injector.struck({ name: drawn.name, fault: ONLY_MEMBER_RESTARTS });
    const { chance } = drawn;
    let startIndex = 0;
    for (let count = chance.between(1, 4); count > 0; count -= 1) {
      machine.crash(chance.oneIn(2));
      startIndex = 1000 * machine.wallMs();
      await operator.sleep(chance.pick([2, 50, 1_000]));
      machine.start();
      await operator.sleep(chance.pick([chance.below(30), chance.below(30), 500]));
    }
    await operator.until('the start of the only member', () => machine.service?.isServing === true);
    if ((machine.service?.driver.status().lastIndex ?? 0) < startIndex)
      throw new Violation('starts raise the index', `${machine.label} continues below ${startIndex}`);
  }

  /** Makes running machines seem lost for a while, mostly for longer than their replacement takes. */
  hide(machines: readonly Machine[], chance: Chance): void {
    const lastsUs = chance.pick([200_000, 2 * SECOND_US, 4 * SECOND_US, 6 * SECOND_US]);
    const how = chance.pick(['cut', 'cut', 'freeze', 'both']);
    this.#lasts(lastsUs);
    if (how !== 'freeze') this.#isolate(machines, lastsUs);
    if (how !== 'cut') for (const machine of machines) machine.stall(how === 'both' ? lastsUs / 2 : lastsUs);
  }

  onCommand(): void {
    this.#reach('command', undefined);
  }

  onTransition(machine: Machine, { type, state }: TraceEvent): void {
    if (this.#armed.length === 0) return;
    if (type === 'configuration') this.#reach('configuration', machine);
    else if (type === 'role' && (state.role === 'candidate' || state.role === 'leader'))
      this.#reach('election', machine);
    else if (type === 'commit' && state.role === 'leader') this.#reach('commit', machine);
    if (!this.#context.site.subjects.includes(machine)) return;
    if (type === 'start') this.#reach('subject-starts', machine);
    else if (type === 'snapshot') this.#reach('subject-installs', machine);
    else if (type === 'durable') this.#reach('subject-stores', machine);
  }

  #reach(step: Step, actor: Machine | undefined): void {
    for (const armed of this.#armed) {
      if (armed.step !== step || --armed.left > 0) continue;
      const { drawn } = armed;
      // The delay covers a write to the disk, or a message and its response.
      const delayUs = drawn.chance.oneIn(2) ? 0 : drawn.chance.below(8_000);
      this.#lasts(delayUs);
      this.#context.world.in(delayUs, () => this.#strike(drawn, actor));
    }
    this.#armed = this.#armed.filter(({ left }) => left > 0);
  }

  #strike(drawn: Drawn, actor: Machine | undefined): void {
    const { injector, site, operator, hasReturns } = this.#context;
    if (injector.isOver) return;
    injector.struck(drawn);
    const { chance } = drawn;
    const any = chance.pick(site.present.length > 0 ? site.present : site.members);
    const leader = site.leader ?? actor ?? any;
    const subjects = site.subjects.length > 2 ? [actor ?? any] : site.subjects.length > 0 ? site.subjects : [any];
    const lastsUs = chance.pick([50_000, 1_500_000, 3 * SECOND_US, 3 * SECOND_US]);
    this.#lasts(lastsUs);
    switch (drawn.fault as Fault) {
      case 'leader crashes':
        return this.#crash([leader], chance, lastsUs);
      case 'leader freezes':
        return leader.stall(lastsUs);
      case 'leader cut off':
        return this.#isolate([leader], lastsUs);
      case 'subjects crash':
        return this.#crash(subjects, chance, lastsUs);
      case 'subjects cut off':
        return this.#isolate(subjects, lastsUs);
      case 'subjects cut off with stale nodes': {
        const stale = [...site.absent, ...(hasReturns ? site.retired : [])];
        this.#isolate([...subjects, ...stale], lastsUs);
        for (const machine of stale) {
          site.bringBack(machine);
          site.boot(machine);
        }
        return;
      }
      case 'all nodes crash':
        return this.#crash(site.machines, chance, lastsUs);
      case 'member stays down': {
        const victim = actor !== undefined && site.members.includes(actor) && chance.oneIn(2) ? actor : any;
        site.keepDown(victim);
        return victim.crash(chance.oneIn(2));
      }
      case 'one link cut':
        return this.#cuts.between([leader.host], [any.host], chance.pick(['both', 'in', 'out']), lastsUs);
      case 'command interrupted':
        return operator.interrupt();
    }
  }

  #crash(machines: readonly Machine[], chance: Chance, lastsUs: number): void {
    const isDark = chance.oneIn(2);
    for (const machine of machines.filter(({ isUp }) => isUp)) {
      machine.crash(isDark);
      this.#context.injector.later(lastsUs, () => machine.start());
    }
  }

  /** Clients and the operator still reach both sides. */
  #isolate(machines: readonly Machine[], lastsUs: number): void {
    const hosts = machines.map(({ host }) => host);
    const others = HOSTS.filter((host) => !hosts.includes(host));
    this.#cuts.between(hosts, others, 'both', lastsUs);
  }

  #lasts(us: number): void {
    this.#untilUs = Math.max(this.#untilUs, this.#context.world.nowUs + us);
  }
}
