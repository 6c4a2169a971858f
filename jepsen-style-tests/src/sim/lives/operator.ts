import { type AdminAnswer, REPLY, TYPE } from '@lockd/client/protocol';
import { type Chance, SimulatedProcess } from '@lockd/raft/testing';
import { clientUrlOf, type Internet, peerAddressOf } from 'lockd/service';
import type { Time } from '../../clock.ts';
import { SECOND_US } from '../raft/member-faults.ts';
import { RawLink } from '../service/raw-link.ts';
import { workloadTime } from '../service/workload-time.ts';
import type { RunParts } from '../world/run.ts';
import { Violation } from '../world/violation.ts';
import type { Machine } from './machine.ts';
import type { Site } from './site.ts';

const HOST = 'operator';
/** The interval of `member promote --wait`. */
const REPEAT_MS = 200;
const LOOK_MS = 50;
/** Time for the other members to see a restarted one's flags. */
const RESTART_MS = 1000;
/** The CLI's timeout for an admin request. */
const ANSWER_US = 20 * SECOND_US;
/** A step that takes this long makes the operator look for a remedy in the manual. */
const PATIENCE_US = 6 * SECOND_US;
/** Every step must be finished within this time, counted from its start or its last remedy. */
const STEP_US = 60 * SECOND_US;
const WAITING_REASONS: readonly string[] = ['not-caught-up', 'not-connected', 'change-pending'];

export interface OperatorContext extends RunParts {
  readonly internet: Internet;
  readonly site: Site;
  readonly onCommand: () => void;
  /** Called when `member remove` reports success. */
  readonly onRemoved: (name: string) => void;
}

/** Runs the admin commands as the CLI does, at any member's client port, and waits for their results. */
export class Operator {
  readonly #context: OperatorContext;
  readonly #chance: Chance;
  readonly #process: SimulatedProcess;
  readonly #time: Time;
  #isInterrupted = false;
  #lastRefusal = '';

  constructor(context: OperatorContext, chance: Chance) {
    this.#context = context;
    this.#chance = chance;
    this.#process = new SimulatedProcess(HOST, context.world, { originMs: 0, ratePpm: 0 });
    this.#time = workloadTime(context.world, this.#process, () => 1);
  }

  sleep(ms: number): Promise<void> {
    return this.#time.sleep(ms);
  }

  log(what: string, details: string): void {
    const { world, trace } = this.#context;
    trace.event(world.nowUs, HOST, what, () => details, details.length);
  }

  /** Makes the current or next command end without its answer. */
  interrupt(): void {
    this.#isInterrupted = true;
  }

  leave(): void {
    this.#process.die();
  }

  /** Waits until `isDone`. Rejects with a `Violation` if that takes too long. */
  async until(what: string, isDone: () => boolean | Promise<boolean>, everyMs: number = LOOK_MS): Promise<void> {
    const { world, site } = this.#context;
    let sinceUs = world.nowUs;
    this.#lastRefusal = '';
    while (!(await isDone())) {
      const waitedUs = world.nowUs - sinceUs;
      if (waitedUs > PATIENCE_US && this.#applyRemedies()) sinceUs = world.nowUs;
      else if (waitedUs > STEP_US)
        throw new Violation('procedures finish', `${what} takes too long. ${this.#lastRefusal}${site.describe()}`);
      await this.sleep(everyMs);
    }
  }

  /** Repeats a command until it succeeds, or `isFutile`. */
  insist(op: string, args: { readonly name: string; readonly peer?: string }, isFutile?: () => boolean): Promise<void> {
    let repeated = false;
    const succeeds = async (): Promise<boolean> => {
      const answer = await this.ask(op, { ...args, repeated });
      repeated = true;
      return answer?.ok === true || isFutile?.() === true;
    };
    return this.until(`${op} ${args.name}`, succeeds, REPEAT_MS);
  }

  /** `lockd member add NAME --peer HOST:PORT` */
  add({ name, host }: Machine): Promise<void> {
    return this.insist('member-add', { name, peer: peerAddressOf(host) });
  }

  /** `lockd member replace NAME --peer HOST:PORT`. If it fails, the whole command is repeated, as the manual says. */
  replace({ name, host }: Machine): Promise<void> {
    let isAdded = false;
    const add = async (): Promise<boolean> => {
      const list = await this.ask('member-list', {});
      if (list?.ok !== true) return false;
      const isMember = (list['members'] as readonly { name: string }[]).some((member) => member.name === name);
      if (isMember && (await this.ask('member-remove', { name }))?.ok !== true) return false;
      return (await this.ask('member-add', { name, peer: peerAddressOf(host) }))?.ok === true;
    };
    const succeeds = async (): Promise<boolean> => {
      isAdded ||= await add();
      if (!isAdded) return false;
      const answer = await this.ask('member-promote', { name });
      isAdded = answer?.ok === false && WAITING_REASONS.includes(answer.reason);
      return answer?.ok === true;
    };
    return this.until(`member-replace ${name}`, succeeds, REPEAT_MS);
  }

  /** Tries one running member after another. Resolves to undefined if none has a leader, or after `interrupt`. */
  async ask(op: string, args: Readonly<Record<string, unknown>>): Promise<AdminAnswer | undefined> {
    const { members } = this.#context.site;
    let request = args;
    for (const machine of this.#chance.sample(members, members.length)) {
      if (machine.service === undefined) continue;
      const answer = await this.#send(machine, op, request);
      if (this.#isInterrupted) break;
      if (answer === undefined) request = { ...args, repeated: true };
      else if (answer.ok || answer.reason !== 'no-leader') {
        if (!answer.ok && answer.reason === 'bootstrap-risk') await this.#restartWithJoin(answer.message);
        return answer;
      }
    }
    this.#isInterrupted = false;
    return undefined;
  }

  /** Restarts the first member that a refusal names, as the refusal advises. */
  async #restartWithJoin(message: string): Promise<void> {
    const { site, counters } = this.#context;
    const names = /Restart (.*) with --join/.exec(message)?.[1]?.split(', ') ?? [];
    const machine = site.present.find(({ name, service }) => names.includes(name) && service !== undefined);
    site.dropInitialCluster();
    if (machine === undefined) return;
    counters.add('restarted with --join');
    machine.terminate();
    const { service } = machine;
    while (machine.service === service) await this.sleep(LOOK_MS);
    machine.start();
    await this.sleep(RESTART_MS);
  }

  async #send(machine: Machine, op: string, args: Readonly<Record<string, unknown>>): Promise<AdminAnswer | undefined> {
    const { world, internet, counters, onCommand, onRemoved } = this.#context;
    const { service, host, label } = machine;
    this.log('sends', `${op} ${JSON.stringify(args)} to ${label}`);
    const link = new RawLink(world, internet, this.#process, { host: HOST, node: host });
    let answer: AdminAnswer | undefined;
    if (await link.isWelcome()) {
      link.send(['admin', 1, op, args]);
      if (op !== 'member-list') onCommand();
      const untilUs = world.nowUs + ANSWER_US;
      const isPending = (): boolean => !link.isClosed && machine.service === service && !this.#isInterrupted;
      while (answer === undefined && isPending() && world.nowUs < untilUs) {
        const reply = await link.next('result');
        if (reply?.[TYPE] === 'result') answer = reply[REPLY.result.value] as AdminAnswer;
      }
    }
    link.close();
    if (op === 'member-remove' && answer?.ok === true) onRemoved(String(args['name']));
    if (answer?.ok === false) {
      this.#lastRefusal = `${op}: ${answer.message}`;
      this.log('is refused', this.#lastRefusal);
      counters.add(`command refused: ${answer.reason}`);
    }
    return answer;
  }

  /** Each remedy applies only to its documented cause, so that any other stall fails. Returns whether one did. */
  #applyRemedies(): boolean {
    const { site, counters } = this.#context;
    const before = site.absent.size + site.retired.size;
    const lacksQuorum = !site.hasQuorumWithout(site.subjects);
    for (const machine of site.absent) {
      if (!lacksQuorum && !site.subjects.includes(machine)) continue;
      counters.add('absent member was needed');
      site.bringBack(machine);
    }
    for (const machine of site.retired) {
      if (!this.#isInTheWay(machine)) continue;
      counters.add('retired machine had to be stopped');
      site.scrap(machine);
      site.stopped.add(machine);
      // It may be registered again already, so the command must be repeated from its start.
      this.interrupt();
    }
    return site.absent.size + site.retired.size < before;
  }

  /**
   * Whether a member that cannot know better is linked to the retired machine, and the cluster can do without that name.
   * A member with a leader of another name knows the registered directory.
   */
  #isInTheWay(retired: Machine): boolean {
    const { site } = this.#context;
    const { name, instanceId } = retired;
    const isMisled = site.members.some((member) => {
      const driver = member.service?.driver;
      // An empty node lists no peers, so both ends are asked.
      if (driver === undefined || !(listsLink(member, retired) || listsLink(retired, member))) return false;
      return (driver.status().leader ?? name) === name || (driver.instanceOf(name) ?? instanceId) === instanceId;
    });
    return retired.isUp && isMisled && site.hasQuorumWithout(site.members.filter((member) => member.name === name));
  }
}

function listsLink({ service }: Machine, { name, host }: Machine): boolean {
  const peers = service?.peers() ?? [];
  return peers.some((peer) => peer.name === name && peer.isConnected && peer.client === clientUrlOf(host));
}
