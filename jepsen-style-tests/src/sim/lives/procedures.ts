import type { Chance } from '@lockd/raft/testing';
import type { Counters } from '../world/counters.ts';
import type { Machine } from './machine.ts';
import type { Operator } from './operator.ts';
import { pickByWeight } from './pick-by-weight.ts';
import type { Site } from './site.ts';

/** The manual's procedures for standalone nodes, after the bootstrap: in `standalone.md`, `recovery.md` and `cluster.md`. */
export const PROCEDURES = [
  'add',
  'remove',
  'replace',
  'replace two',
  'restart after an absence',
  'transfer',
  'snapshot',
  'rolling restart',
  'change one address',
  'change all addresses',
  'move files',
  'move all files',
] as const;
export type Procedure = (typeof PROCEDURES)[number];

/** How long the operator waits for an initial member, before using `--found`. */
const FOUND_AFTER_MS = 2_000;

export interface ProceduresContext {
  readonly site: Site;
  readonly operator: Operator;
  readonly counters: Counters;
  readonly hasAutopilot: boolean;
  /** Whether the operator may take a machine for lost that still runs. */
  readonly hasFalseLosses: boolean;
  /** Cuts machines off, or freezes them. */
  readonly hide: (machines: readonly Machine[], chance: Chance) => void;
  readonly onRetired: (machine: Machine) => void;
}

/**
 * Follows the manual step by step. Each procedure ends when the cluster is healthy again.
 *
 * The operator applies three remedies, and chooses them by the nodes' true state, not by the commands' output. If a
 * procedure stalls and a remedy lets it continue, the seed does not fail:
 * - After a stall of 6 s, a stopped member is started if the procedure changes that member, or if the members that it
 *   does not change cannot form a quorum.
 * - After such a stall, a retired machine is stopped if it is connected to a member that cannot tell it from its
 *   successor.
 * - A retired machine is removed again if it has rejoined in place of its successor.
 */
export class Procedures {
  readonly #context: ProceduresContext;
  readonly #site: Site;
  readonly #operator: Operator;
  readonly #chance: Chance;
  /** A stream of its own, so that a life is otherwise the same without false losses. */
  readonly #lossChance: Chance;

  constructor(context: ProceduresContext, chance: Chance) {
    this.#context = context;
    this.#site = context.site;
    this.#operator = context.operator;
    this.#chance = chance;
    this.#lossChance = chance.split('false losses');
  }

  async bootstrap(): Promise<void> {
    const site = this.#site;
    const operator = this.#operator;
    this.#begin('bootstrap', site.members);
    const lateness = this.#chance.split('late founder');
    if (site.members.length >= 3 && lateness.oneIn(20)) site.keepDown(lateness.pick(site.members));
    for (const machine of this.#chance.sample(site.members, site.members.length)) {
      machine.start();
      await operator.sleep(this.#chance.pick([0, 5, 100]));
    }
    const hasBegun = (): boolean => site.members.some(({ service }) => service?.driver.identity()?.clusterId);
    await operator.until('the start', () => hasBegun() || site.absent.size > 0);
    if (!hasBegun()) await operator.sleep(FOUND_AFTER_MS);
    if (!hasBegun() && site.hasQuorumWithout([])) {
      this.#context.counters.add('bootstrap with --found');
      site.rivalFounders = [...site.absent].filter(({ hasSnapshot }) => hasSnapshot);
      site.subjects = [];
      const founder = this.#chance.pick(site.present);
      const { flags } = founder;
      await this.#restart([founder], () => {
        founder.flags = { ...flags, found: true };
      });
      await operator.until('the first leader', () => site.leader?.service?.isServing === true);
      founder.flags = flags;
      if (site.rivalFounders.length > 0) await this.#replace(site.rivalFounders);
    }
    await this.#settle();
  }

  /** Chooses one of the procedures that the manual allows in the cluster's state. */
  choose(): Procedure {
    if (!this.#site.hasQuorumWithout([])) return 'restart after an absence';
    const weights = this.#weights();
    return pickByWeight(this.#chance, PROCEDURES, (procedure) => weights[procedure]);
  }

  async perform(procedure: Procedure): Promise<void> {
    this.#context.counters.add(`procedure: ${procedure}`);
    await this.#takeSteps(procedure);
    await this.#settle();
  }

  /** Leaves a healthy cluster in which no member is absent. */
  complete(): Promise<void> {
    return this.#site.absent.size > 0 ? this.perform('restart after an absence') : this.#settle();
  }

  #weights(): Readonly<Record<Procedure, number>> {
    const { members, present, absent, freeNames } = this.#site;
    // An initial member that has only just started has no data, and cannot help to elect a leader.
    const withData = present.filter(({ hasSnapshot }) => hasSnapshot).length;
    const canLose = (count: number): boolean => 2 * (withData - count) > members.length;
    return {
      add: freeNames.length === 0 ? 0 : members.length < 3 ? 40 : 10,
      remove: members.length === 1 ? 0 : members.length === 2 ? 12 : 5,
      replace: canLose(1) ? 20 : absent.size > 0 ? 8 : 0,
      'replace two': canLose(2) ? 8 : 0,
      'restart after an absence': absent.size > 0 ? 3 : 0,
      transfer: present.length > 1 ? 3 : 0,
      snapshot: 1,
      'rolling restart': canLose(1) ? 1 : 0,
      'change one address': canLose(1) || members.length === 1 ? 2 : 0,
      'change all addresses': absent.size === 0 ? 1 : 0,
      'move files': canLose(1) ? 2 : 0,
      'move all files': absent.size === 0 ? 1 : 0,
    };
  }

  async #takeSteps(procedure: Procedure): Promise<void> {
    const site = this.#site;
    const chance = this.#chance;
    const any = chance.pick(site.present);
    switch (procedure) {
      case 'add':
        return this.#add();
      case 'remove':
        return this.#remove(chance.pick(site.members));
      case 'replace':
        return this.#replace([this.#chooseLost()]);
      case 'replace two':
        return this.#replace(chance.sample(site.present, 2));
      case 'restart after an absence':
        return this.#endAbsence();
      case 'transfer':
        this.#begin(procedure, [any]);
        return this.#operator.insist('transfer-leader', { name: any.name });
      case 'snapshot':
        this.#begin(procedure, [any]);
        return this.#operator.insist('make-snapshot', { name: any.name });
      case 'rolling restart':
        for (const machine of site.present) {
          this.#begin(procedure, [machine]);
          await this.#restart([machine], () => undefined);
          await this.#settle();
        }
        return;
      case 'change one address':
        this.#begin(procedure, [any]);
        return this.#changeAddress(any, false);
      case 'change all addresses':
        this.#begin(procedure, site.members);
        return this.#changeAllAddresses();
      case 'move files':
        this.#begin(procedure, [any]);
        return chance.oneIn(2) ? this.#changeAddress(any, true) : this.#restart([any], () => any.moveFiles());
      case 'move all files':
        this.#begin(procedure, site.members);
        return this.#restart(site.members, () => {
          for (const machine of site.members) machine.moveFiles();
        });
    }
  }

  async #add(): Promise<void> {
    const site = this.#site;
    const name = this.#chance.pick(site.freeNames);
    if (site.machines.some((machine) => machine.name === name)) this.#context.counters.add('former name added');
    const machine = site.newMachine(name, site.takeHosts(1)[0] as string);
    site.members = [...site.members, machine];
    machine.flags = site.flagsOf(machine);
    this.#begin('addition', [machine]);
    await this.#operator.add(machine);
    machine.start();
    // If a former machine has taken the name, the newcomer's log advises a replacement, which `#settle` performs.
    const isNameTaken = (): boolean =>
      site.stopped.values().some((old) => old.name === name && this.#isRegistered(old));
    await this.#operator.insist('member-promote', { name }, isNameTaken);
    site.reviewFlags();
  }

  async #remove(machine: Machine): Promise<void> {
    const site = this.#site;
    this.#begin('removal', [machine]);
    await this.#operator.insist('member-remove', { name: machine.name });
    site.retire(machine);
    await this.#stop([machine]);
    this.#context.onRetired(machine);
    site.reviewFlags();
    if (site.members.length === 1) this.#context.counters.add('shrunk to one voter');
  }

  /** Founders are preferred, because the first configuration stays in the initial snapshot. */
  #chooseLost(): Machine {
    const site = this.#site;
    const candidates = site.members.filter((machine) => site.hasQuorumWithout([machine]));
    const founders = candidates.filter((machine) => site.isFounder(machine));
    const chosen = this.#chance.pick(founders.length > 0 && this.#chance.oneIn(2) ? founders : candidates);
    const leader = candidates.find((machine) => machine === site.leader);
    return this.#context.hasFalseLosses && this.#lossChance.oneIn(3) ? (leader ?? chosen) : chosen;
  }

  /** Leaves these machines running. A member that the quorum can spare may miss the replacement with them. */
  #loseFalsely(machines: readonly Machine[]): void {
    const site = this.#site;
    const chance = this.#lossChance;
    const { counters, hide } = this.#context;
    counters.add(machines.some((each) => each === site.leader) ? 'running leader replaced' : 'running member replaced');
    const spare = site.present.filter((each) => !machines.includes(each) && site.hasQuorumWithout([...machines, each]));
    hide([...machines, ...chance.sample(spare, chance.oneIn(3) ? 0 : 1)], chance);
  }

  async #replace(lost: readonly Machine[]): Promise<void> {
    const site = this.#site;
    const { counters, hasAutopilot, onRetired } = this.#context;
    const keepsAddress = this.#chance.oneIn(hasAutopilot ? 2 : 5);
    const wereRegistered = lost.every((machine) => this.#isRegistered(machine));
    const hosts = keepsAddress ? lost.map(({ host }) => host) : site.takeHosts(lost.length);
    const isFalseLoss = this.#context.hasFalseLosses && !keepsAddress && !this.#lossChance.oneIn(4);
    const running = lost.filter(({ isUp }) => isFalseLoss && isUp);
    if (running.length > 0) this.#loseFalsely(running);
    for (const machine of lost) {
      site.retire(machine);
      if (running.includes(machine)) machine.isEnabled = true;
      else machine.crash(this.#chance.oneIn(2));
    }
    const successors = lost.map(({ name }, at) => site.newMachine(name, hosts[at] as string));
    site.members = [...site.members, ...successors];
    this.#begin('replacement', successors);
    for (const machine of successors) {
      machine.flags = site.flagsOf(machine);
      machine.start();
    }
    for (const machine of lost) onRetired(machine);
    const isListed = successors.every(({ flags }) => flags.join === undefined);
    // The autopilot removes no initial member if the later members would then be a quorum.
    const later = site.members.filter((member) => !site.isFounder(member));
    const mayRemove = 2 * later.length < site.members.length;
    if (hasAutopilot && keepsAddress && isListed && mayRemove && wereRegistered && site.absent.size === 0) {
      counters.add('replacement left to the autopilot');
      return;
    }
    for (const machine of successors) await this.#operator.replace(machine);
  }

  /** One of them leads as soon as it can, while it may still have the links of its outdated log. */
  async #endAbsence(): Promise<void> {
    const site = this.#site;
    const returning = [...site.absent];
    this.#begin('restart', returning);
    for (const machine of returning) site.bringBack(machine);
    const { name } = this.#chance.pick(returning);
    await this.#operator.insist('transfer-leader', { name });
  }

  async #changeAddress(machine: Machine, movesFiles: boolean): Promise<void> {
    const site = this.#site;
    await this.#restart([machine], () => {
      machine.host = site.takeHosts(1)[0] as string;
      machine.flags = site.flagsOf(machine);
      if (movesFiles) machine.moveFiles();
    });
    await this.#operator.add(machine);
    for (const member of site.members) member.flags = site.flagsOf(member);
  }

  async #changeAllAddresses(): Promise<void> {
    const site = this.#site;
    await this.#restart(site.members, () => {
      const hosts = site.takeHosts(site.members.length);
      for (const [at, machine] of site.members.entries()) machine.host = hosts[at] as string;
      site.dropInitialCluster();
      for (const machine of site.members) machine.flags = site.flagsOf(machine);
    });
    for (const machine of site.members) await this.#operator.add(machine);
  }

  async #stop(machines: readonly Machine[]): Promise<void> {
    for (const machine of machines) {
      machine.isEnabled = false;
      machine.terminate();
    }
    // A retired machine may have booted again between two checks.
    await this.#operator.until('the shutdown', () => machines.every(({ isUp, isEnabled }) => !isUp || isEnabled));
  }

  async #restart(machines: readonly Machine[], whileStopped: () => void): Promise<void> {
    await this.#stop(machines);
    whileStopped();
    for (const machine of machines) {
      machine.isEnabled = !this.#site.absent.has(machine);
      machine.start();
    }
  }

  #begin(what: string, subjects: readonly Machine[]): void {
    this.#site.subjects = subjects;
    this.#operator.log('performs', `${what} ${subjects.map(({ label }) => label).join(' ')}`);
  }

  /** Waits for a healthy cluster, and applies the manual's remedy wherever the wrong directory has a member's name. */
  async #settle(): Promise<void> {
    const site = this.#site;
    for (;;) {
      await this.#operator.until('a healthy cluster', () => this.#isHealthy() || this.#rejoinedMachine() !== undefined);
      const rejoined = this.#rejoinedMachine();
      if (rejoined === undefined) return;
      this.#context.counters.add('retired machine rejoined');
      this.#operator.log('performs', `second removal of ${rejoined.label}`);
      await this.#operator.insist('member-remove', { name: rejoined.name });
      site.scrap(rejoined);
      const successor = site.members.find(({ name }) => name === rejoined.name);
      if (successor !== undefined) await this.#operator.replace(successor);
    }
  }

  /** A retired machine that has returned, and is registered under its name. */
  #rejoinedMachine(): Machine | undefined {
    const { retired, stopped } = this.#site;
    return [...[...retired].filter(({ isUp }) => isUp), ...stopped].find((machine) => this.#isRegistered(machine));
  }

  #isRegistered({ name, instanceId }: Machine): boolean {
    const leader = this.#site.leader?.service;
    return leader?.isServing === true && leader.driver.instanceOf(name) === instanceId;
  }

  /** Whether exactly the members vote, and all that are present are registered, up to date and linked to each other. */
  #isHealthy(): boolean {
    const { leader, members, present } = this.#site;
    if (leader?.service?.isServing !== true || !members.includes(leader)) return false;
    const { driver } = leader.service;
    const { configuration, term } = driver.status();
    const { voters, learners } = configuration;
    if (learners.length > 0 || voters.length !== members.length) return false;
    if (!members.every(({ name }) => voters.includes(name))) return false;
    return present.every(({ name, instanceId, service }) => {
      if (service === undefined || service.whyNotReady() !== undefined) return false;
      const links = service.peers().filter(({ isConnected }) => isConnected);
      return (
        driver.instanceOf(name) === instanceId &&
        service.driver.status().term === term &&
        present.every((other) => other.name === name || links.some((link) => link.name === other.name))
      );
    });
  }
}
