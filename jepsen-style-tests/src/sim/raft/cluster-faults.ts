import type { Chance } from '@lockd/raft/testing';
import type { InjectedFault, Limits } from '../simulation.ts';
import { type Drawn, FaultInjector } from '../world/fault-injector.ts';
import { CHAOS_US } from '../world/run.ts';
import { Losses } from './losses.ts';
import { LostData } from './lost-data.ts';
import type { Member, MemberContext } from './member.ts';
import { MemberFaults } from './member-faults.ts';
import { Membership, type MembershipHooks } from './membership.ts';

/** The parameters of a simulated run that determine which faults are injected, and how often. */
interface FaultProfile {
  /** How many initial members there are. */
  readonly nodes: number;
  readonly faults: ReadonlySet<string>;
  readonly faultEveryUs: number;
}

/** The random number streams that choose the faults, and the limits with which shrinking omits parts of the run. */
export interface FaultDrawing {
  readonly chance: Chance;
  readonly ambushChance: Chance;
  readonly limits: Limits;
}

/**
 * Injects the node and membership faults that both the Raft and the lock service simulation use, and simulates the
 * operator who repairs the cluster afterwards.
 */
export class ClusterFaults<Node extends Member> {
  readonly injector: FaultInjector;
  readonly members: MemberFaults<Node>;
  readonly losses: Losses<Node>;
  readonly lostData: LostData<Node>;
  readonly membership: Membership<Node>;

  /** `names` lists all kinds of faults that this simulation supports. */
  constructor(
    context: MemberContext,
    nodes: readonly Node[],
    profile: FaultProfile,
    names: readonly string[],
    { chance, ambushChance, limits }: FaultDrawing,
    hooks: MembershipHooks<Node>,
  ) {
    const injector = new FaultInjector(context, {
      enabled: names.filter((name) => profile.faults.has(name)),
      everyUs: profile.faultEveryUs,
      untilUs: CHAOS_US,
      chance,
      ambushChance,
      limits,
    });
    const members = new MemberFaults(context.world, injector, nodes);
    const losses = new Losses(context.checker, nodes);
    this.injector = injector;
    this.members = members;
    this.losses = losses;
    this.lostData = new LostData(context, injector, members, losses, nodes.slice(0, profile.nodes));
    this.membership = new Membership(context, injector, nodes, losses, chance.split('operator'), hooks);
  }

  /** The injected faults, in order. */
  get cameAbout(): readonly InjectedFault[] {
    return this.injector.cameAbout;
  }

  /** Starts the faults, and the operator who repairs the cluster. */
  start(inject: (drawn: Drawn) => void): void {
    this.injector.start((drawn) => {
      inject(drawn);
      this.membership.care();
    });
    this.membership.operate();
  }
}
