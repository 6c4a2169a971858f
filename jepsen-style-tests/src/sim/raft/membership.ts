import type { Configuration, ConfigurationChange, NodeId } from '@lockd/raft';
import { changeConfiguration, isVoter, membersOf } from '@lockd/raft';
import type { Chance } from '@lockd/raft/testing';
import type { Drawn, FaultInjector } from '../world/fault-injector.ts';
import type { Losses } from './losses.ts';
import type { Member, MemberContext } from './member.ts';
import { SECOND_US } from './member-faults.ts';

/** Callbacks through which the Raft and service simulations react to membership changes. */
export interface MembershipHooks<Node> {
  /** Called before a node restarts with a new, empty disk. */
  replaced(node: Node): void;
  /** Called when the leader has accepted the configuration change that adds the node. */
  added(leader: Node, node: NodeId): void;
  /** Called periodically while there is a leader. */
  tended(leader: Node): void;
}

/** Changes members at random. An operator also replaces members whose data is lost. */
export class Membership<Node extends Member> {
  readonly #context: MemberContext;
  readonly #injector: FaultInjector;
  readonly #nodes: readonly Node[];
  readonly #losses: Losses<Node>;
  readonly #operatorChance: Chance;
  readonly #hooks: MembershipHooks<Node>;

  constructor(
    context: MemberContext,
    injector: FaultInjector,
    nodes: readonly Node[],
    losses: Losses<Node>,
    operatorChance: Chance,
    hooks: MembershipHooks<Node>,
  ) {
    this.#context = context;
    this.#injector = injector;
    this.#nodes = nodes;
    this.#losses = losses;
    this.#operatorChance = operatorChance;
    this.#hooks = hooks;
  }

  /** Starts the simulated operator, which repairs the cluster throughout the run. */
  operate(): void {
    this.#context.world.in(SECOND_US + this.#operatorChance.below(2 * SECOND_US), () => {
      if (this.#injector.isOver) return;
      this.care();
      this.operate();
    });
  }

  care(): void {
    this.#replaceLost();
    this.tend();
  }

  /**
   * Marks members as lost if the cluster rejects their new data directory, so that the simulated operator removes and
   * re-adds them.
   */
  tend(): void {
    for (const node of this.#nodes) {
      if (node.condition === 'joining' && /another data directory/.test(node.driver?.conditionReason() ?? ''))
        this.#losses.lost.add(node);
    }
    const leader = this.#nodes.find((node) => node.isLeader);
    if (leader !== undefined) this.#hooks.tended(leader);
  }

  /** Injects a random membership change, if the leader accepts it. */
  change(leader: Node, drawn: Drawn): void {
    const { status, driver } = leader;
    if (status === undefined || driver === undefined) return;
    const { configuration } = status;
    const { chance } = drawn;
    const { lost } = this.#losses;
    const members = membersOf(configuration);
    const usable = this.#nodes.filter((node) => !lost.has(node));
    const outside = usable.filter((node) => !members.includes(node.id));
    const learners = usable.filter((node) => members.includes(node.id) && !isVoter(configuration, node.id));
    const voters = usable.filter((node) => isVoter(configuration, node.id));
    const changes: ConfigurationChange[] = [];
    const count = chance.pick([1, 1, 2, 3]);
    for (let step = 0; step < count; step += 1) {
      const type = chance.pick(['add-learner', 'add-voter', 'remove', 'demote'] as const);
      if (type === 'add-learner' && outside.length > 0) changes.push({ type, node: chance.pick(outside).id });
      else if (type === 'add-voter' && learners.length + outside.length > 0)
        changes.push({
          type,
          node: chance.pick(learners.length > 0 && chance.oneIn(2) ? learners : [...learners, ...outside]).id,
        });
      else if (type === 'remove' && voters.length > 2) changes.push({ type, node: chance.pick(voters).id });
      else if (type === 'demote' && voters.length > 2)
        changes.push({ type: 'add-learner', node: chance.pick(voters).id });
    }
    if (!this.#isSafe(configuration, changes)) return;
    this.#injector.record(drawn);
    this.#propose(leader, changes, chance);
  }

  /** Makes the leader the only voter. */
  demoteOthers(leader: Node, chance: Chance): void {
    const configuration = leader.status?.configuration;
    if (configuration === undefined) return;
    const others = configuration.voters.filter((node) => node !== leader.id);
    const changes = others.map((node) => ({ type: 'add-learner', node }) as const);
    if (this.#isSafe(configuration, changes)) this.#propose(leader, changes, chance);
  }

  /** Removes the members among `nodes` in one change. */
  remove(leader: Node, nodes: readonly Node[], chance: Chance): void {
    const configuration = leader.status?.configuration;
    if (configuration === undefined) return;
    const leaving = membersOf(configuration).filter((member) => nodes.some(({ id }) => id === member));
    const changes = leaving.map((node) => ({ type: 'remove', node }) as const);
    if (this.#isSafe(configuration, changes)) this.#propose(leader, changes, chance);
  }

  /** A careful operator changes nothing before a member with lost data is replaced, or if no quorum would be left. */
  #isSafe(configuration: Configuration, changes: readonly ConfigurationChange[]): boolean {
    if (changes.length === 0 || this.#losses.lost.size > 0) return false;
    const result = changeConfiguration(configuration, changes);
    return result.type === 'changed' && this.#losses.isQuorumLeft([result.configuration], []);
  }

  /** The operator removes members whose data is lost, and adds them again with an empty disk. */
  #replaceLost(): void {
    const { lost } = this.#losses;
    const leader = this.#nodes.find((node) => node.isLeader);
    const configuration = leader?.status?.configuration;
    if (leader === undefined || configuration === undefined) return;
    for (const node of lost) {
      if (this.#mayBeMember(node.id, configuration)) {
        this.#propose(leader, [{ type: 'remove', node: node.id }], this.#operatorChance);
        return;
      }
      // The member has been removed, so it can restart with an empty disk and be added again under the same name.
      lost.delete(node);
      this.#context.counters.add('lost node replaced');
      this.#hooks.replaced(node);
      node.kill();
      node.replace();
      node.start();
      this.#context.world.in(SECOND_US, () => this.#takeBack(node));
      return;
    }
  }

  #takeBack(node: Node): void {
    const now = this.#nodes.find((candidate) => candidate.isLeader);
    const before = now?.status?.configuration;
    if (now === undefined || before === undefined || !node.isUp || this.#injector.isOver) return;
    // A voter without a log raises the quorum size but cannot vote yet. So add the node as a voter only if the others
    // still form a quorum, and otherwise as a learner.
    const change = { type: 'add-voter', node: node.id } as const;
    const after = changeConfiguration(before, [change]);
    const isSafe = after.type === 'changed' && this.#losses.isQuorumLeft([after.configuration], []);
    this.#propose(now, [isSafe ? change : { type: 'add-learner', node: node.id }], this.#operatorChance);
  }

  /** Whether the node is a member in any configuration that may be in force. */
  #mayBeMember(id: NodeId, ...known: readonly Configuration[]): boolean {
    return [...known, ...this.#context.checker.possibleConfigurations()].some((one) => membersOf(one).includes(id));
  }

  /**
   * Prepares a removed node for being added again. Half of the time it gets an empty disk; otherwise it keeps its data.
   */
  #readmit(id: NodeId, chance: Chance): void {
    const node = this.#nodes.find((candidate) => candidate.id === id);
    if (node?.condition !== 'removed' || chance.oneIn(2)) return;
    if (this.#mayBeMember(id)) return;
    node.kill();
    node.replace();
    node.start();
  }

  #propose(leader: Node, changes: readonly ConfigurationChange[], chance: Chance): void {
    for (const { type, node } of changes) if (type !== 'remove') this.#readmit(node, chance);
    leader.process?.arrive(() => {
      // Drop the membership change if a stalled leader receives it only after fault injection has ended. The final
      // recovery check leaves some nodes broken, and chooses them so that the current members keep a quorum.
      if (this.#injector.isOver) return;
      const result = leader.driver?.proposeConfiguration(changes);
      const before = leader.status?.configuration;
      if (result?.type === 'accepted' && before !== undefined) {
        this.#injector.count('membership change');
        for (const { type, node } of changes) if (type !== 'remove') this.#hooks.added(leader, node);
        if (changes.some(({ type, node }) => type === 'remove' && node === leader.id))
          this.#context.counters.add('leader removed');
        const after = changeConfiguration(before, changes);
        if (after.type === 'changed')
          this.#losses.proposed({ index: result.firstIndex, term: result.term, configuration: after.configuration });
      }
      this.#injector.log(
        'proposes',
        `to ${leader.id}: ${changes.map(({ type, node }) => `${type} ${node}`).join(', ')} (${result?.type ?? 'down'})`,
        changes.length,
      );
    });
  }
}
