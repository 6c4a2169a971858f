import type { Drawn, FaultInjector } from '../world/fault-injector.ts';
import type { Losses } from './losses.ts';
import type { Member, MemberContext } from './member.ts';
import { type MemberFaults, SECOND_US } from './member-faults.ts';

/** Faults that destroy a node's directory. They are injected only if the cluster can tolerate the loss. */
export class LostData<Node extends Member> {
  readonly #context: MemberContext;
  readonly #injector: FaultInjector;
  readonly #faults: MemberFaults<Node>;
  readonly #losses: Losses<Node>;
  readonly #founders: readonly Node[];

  constructor(
    context: MemberContext,
    injector: FaultInjector,
    faults: MemberFaults<Node>,
    losses: Losses<Node>,
    founders: readonly Node[],
  ) {
    this.#context = context;
    this.#injector = injector;
    this.#faults = faults;
    this.#losses = losses;
    this.#founders = founders;
  }

  rot(node: Node, drawn: Drawn): void {
    const { chance } = drawn;
    if (!this.#losses.canLose(node)) return;
    if (node.durable.lastIndex === 0) return;
    this.#injector.struck(drawn);
    this.#losses.lost.add(node);
    node.kill();
    const { keys, files } = node.disk.names();
    const targets = [...keys.map((key) => ({ key })), ...files.map((file) => ({ file }))];
    const target = chance.pick(targets);
    this.#injector.log('spoils', `${JSON.stringify(target)} of ${node.id}`);
    node.disk.flipBit(target, chance.below(1_000_000));
    this.#context.checker.spoilt(node.id);
    this.#faults.restartSoon(node, chance.between(1_000, SECOND_US));
  }

  wipe(node: Node, drawn: Drawn): void {
    if (!this.#losses.canLose(node) || this.#couldBeFoundedAgain(node)) return;
    this.#injector.struck(drawn);
    this.#losses.lost.add(node);
    node.kill();
    node.wipe();
    this.#faults.restartSoon(node, drawn.chance.between(1_000, SECOND_US));
  }

  /**
   * Whether wiping `emptied` could let the initial members bootstrap a second cluster. That is possible if a majority
   * of them would then have no record of any election.
   */
  #couldBeFoundedAgain(emptied: Node): boolean {
    const empty = this.#founders.filter(
      ({ durable }) => durable === emptied.durable || (durable.hardState?.term ?? 0) <= 1,
    );
    return empty.length * 2 > this.#founders.length;
  }
}
