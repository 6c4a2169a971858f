import { type NodeId, nodeId } from '@lockd/raft';
import type { Chance } from '@lockd/raft/testing';
import { peerAddressOf } from 'lockd/service';
import { type Flags, Machine, type MachineContext } from './machine.ts';

/** Enough for all members to move at once. They are few, so that addresses are used again. */
export const HOSTS: readonly string[] = Array.from({ length: 14 }, (_, position) => `h${position + 1}`);
const MEMBERS_MAX = 5;

/** The machines of a run, and what the operator has decided about each. */
export class Site {
  /** Every machine that the run has had. */
  readonly machines: Machine[] = [];
  /** The machines that are meant to be members, including those that are still joining. */
  members: readonly Machine[];
  /** The members that the current procedure is about. */
  subjects: readonly Machine[] = [];
  /** The members that have crashed or never started, and stay down until the operator needs them. */
  readonly absent: Set<Machine> = new Set();
  /** The machines that were replaced or removed, and still have their disk and their address. */
  readonly retired: Set<Machine> = new Set();
  /** The retired machines that returned, and that the operator had to stop. One may have taken its name back. */
  readonly stopped: Set<Machine> = new Set();
  /** The initial members that had begun a cluster of their own, before the others began one with `--found`. */
  rivalFounders: readonly Machine[] = [];
  readonly #names: readonly NodeId[];
  readonly #founders: readonly NodeId[];
  readonly #context: MachineContext;
  readonly #chance: Chance;
  #keepsInitialCluster = true;

  constructor(founders: number, context: MachineContext, chance: Chance) {
    this.#context = context;
    this.#chance = chance;
    this.#names = Array.from({ length: Math.max(founders, MEMBERS_MAX) }, (_, at) => nodeId(`n${at + 1}`));
    // The order of two names decides which node dials, so the founders must not always sort first.
    this.#founders = chance.sample(this.#names, founders).sort();
    this.members = this.#founders.map((name, at) => this.newMachine(name, HOSTS[at] as string));
    for (const machine of this.members) machine.flags = { initialCluster: listOf(this.members) };
  }

  /** The members that are not absent. */
  get present(): readonly Machine[] {
    return this.members.filter((machine) => !this.absent.has(machine));
  }

  /** The names that no member has. Former members may have had them. */
  get freeNames(): readonly NodeId[] {
    return this.#names.filter((name) => !this.members.some((machine) => machine.name === name));
  }

  /** The machine that leads the latest term. */
  get leader(): Machine | undefined {
    const termOf = ({ service }: Machine): number => service?.driver.status().term ?? 0;
    const leaders = this.machines.filter(({ service }) => service?.driver.status().role === 'leader');
    return leaders.sort((left, right) => termOf(right) - termOf(left))[0];
  }

  isFounder({ name }: Machine): boolean {
    return this.#founders.includes(name);
  }

  /** Whether the members have a quorum without the absent ones and these. */
  hasQuorumWithout(lost: readonly Machine[]): boolean {
    return 2 * this.present.filter((machine) => !lost.includes(machine)).length > this.members.length;
  }

  /** Returns a machine with an empty disk. A retired machine at this host is scrapped. */
  newMachine(name: NodeId, host: string): Machine {
    for (const machine of this.retired) if (machine.host === host) this.scrap(machine);
    const machine = new Machine(name, host, this.#context, this.#chance.split(`machine ${this.machines.length}`));
    this.machines.push(machine);
    return machine;
  }

  /** Returns hosts that no member has. Sometimes the first is that of a retired machine, which is then scrapped. */
  takeHosts(count: number): string[] {
    const isFreeOf = (machines: Iterable<Machine>) => (host: string) =>
      ![...machines].some((machine) => machine.host === host);
    const free = HOSTS.filter(isFreeOf(this.members));
    const unused = free.filter(isFreeOf(this.retired));
    const hosts = unused.length < count || this.#chance.oneIn(4) ? free : unused;
    const taken = hosts.slice(0, count);
    for (const machine of this.retired) if (taken.includes(machine.host)) this.scrap(machine);
    if (taken.some((host) => this.machines.some((machine) => machine.host === host)))
      this.#context.counters.add('address reused');
    return taken;
  }

  retire(machine: Machine): void {
    this.members = this.members.filter((member) => member !== machine);
    this.absent.delete(machine);
    this.retired.add(machine);
    machine.isEnabled = false;
  }

  /** Stops a retired machine for good. */
  scrap(machine: Machine): void {
    this.retired.delete(machine);
    machine.isEnabled = false;
    machine.crash(false);
  }

  /** Scraps the rival founders that have booted again. Returns whether there were any. */
  scrapRivalFounders(): boolean {
    const running = this.rivalFounders.filter((machine) => machine.isUp && this.retired.has(machine));
    for (const machine of running) this.scrap(machine);
    return running.length > 0;
  }

  /** Boots a retired machine with its old data and flags. */
  boot(machine: Machine): void {
    if (!this.retired.has(machine) || machine.isEnabled) return;
    this.#context.counters.add('retired machine booted');
    machine.isEnabled = true;
    machine.start();
  }

  /** Begins the absence of a member. */
  keepDown(machine: Machine): void {
    this.absent.add(machine);
    machine.isEnabled = false;
  }

  /** Ends the absence of a member. */
  bringBack(machine: Machine): void {
    if (!this.absent.delete(machine)) return;
    machine.isEnabled = true;
    machine.start();
  }

  /** A member's flags, with today's addresses. */
  flagsOf(machine: Machine): Flags {
    const founders = this.members.filter((member) => this.isFounder(member));
    const others = this.members.filter((member) => member !== machine);
    if (others.length === 0) return { initialCluster: listOf([machine]) };
    if (this.#keepsInitialCluster && founders.includes(machine)) return { initialCluster: listOf(founders) };
    return { initialCluster: new Map(), join: listOf(others) };
  }

  /** Replaces `--initial-cluster` with `--join`, from each member's next start. */
  dropInitialCluster(): void {
    this.#keepsInitialCluster = false;
    for (const machine of this.members) if (machine.flags.join === undefined) machine.flags = this.flagsOf(machine);
  }

  /** Drops `--initial-cluster` if it lists a former member, or if `lockd status` advises that. */
  reviewFlags(): void {
    const founders = this.members.filter((member) => this.isFounder(member)).length;
    if (founders < this.#founders.length || 2 * founders <= this.members.length) this.dropInitialCluster();
  }

  /** The state of every member and of every other running node, for a failure's message. */
  describe(): string {
    const shown = this.machines.filter((machine) => machine.isUp || this.members.includes(machine));
    const lines = shown.map((machine) => {
      const { label, service } = machine;
      if (service === undefined) return `${label} is down`;
      const { role, term, peers = [], reason } = service.status();
      const { voters, learners } = service.driver.status().configuration;
      const state = `${role} in term ${term}, voters [${voters.join(' ')}], learners [${learners.join(' ')}]`;
      return `${label}${this.retired.has(machine) ? ' (retired)' : ''}: ${state}, links [${peers.join(' ')}] ${reason ?? ''}`;
    });
    return lines.map((line) => `\n  ${line.trimEnd()}`).join('');
  }
}

function listOf(machines: readonly Machine[]): ReadonlyMap<string, string> {
  return new Map(machines.map(({ name, host }) => [name, peerAddressOf(host)]));
}
