import {
  type Configuration,
  decodeConfiguration,
  ENTRY_KIND,
  membersOf,
  type NodeId,
  type TraceEvent,
} from '@lockd/raft';
import { Violation } from '../world/violation.ts';
import type { Machine } from './machine.ts';

interface Position {
  readonly term: number;
  readonly index: number;
}

/**
 * Derives from the committed log which data directory has each name, and checks the nodes against that. A node that
 * breaks these rules causes damage only after further, rare faults, which a life seldom has.
 */
export class Directories {
  readonly #registered = new Map<NodeId, { readonly instanceId: string } & Position>();
  readonly #removed = new Set<string>();
  /** Undefined while the log has no configuration entry. */
  #configuration: Configuration | undefined;
  /** The voters that the last configuration entry has removed. */
  #lastRemoved: readonly NodeId[] = [];
  #changedIndex = 0;
  /** For each directory whose node has started: its registration, if it was admitted in place of another directory. */
  readonly #admissions = new Map<string, Position | undefined>();
  readonly #startedNames = new Set<NodeId>();
  /** For each node: the end of each candidate's log, from its last request. */
  readonly #candidates = new Map<Machine, Map<NodeId, Position>>();

  /** Call it once for each entry, in the order of the log. */
  committed(index: number, term: number, entry: Uint8Array): void {
    if (entry[0] === ENTRY_KIND.configuration) {
      const voters = this.#configuration?.voters ?? [...this.#registered.keys()];
      this.#configuration = decodeConfiguration(entry.subarray(1)) as Configuration;
      const members = membersOf(this.#configuration);
      this.#lastRemoved = voters.filter((name) => !members.includes(name));
      for (const [name, { instanceId }] of this.#registered) {
        if (members.includes(name)) continue;
        this.#registered.delete(name);
        this.#removed.add(instanceId);
      }
    } else if (entry[0] === ENTRY_KIND.registration) {
      const body = Buffer.from(entry.subarray(1)).toString();
      const { node, instanceId } = JSON.parse(body) as { node: NodeId; instanceId?: string };
      if (instanceId === undefined || this.#registered.has(node)) return;
      if (this.#configuration !== undefined && !membersOf(this.#configuration).includes(node))
        throw new Violation('true registrations', `entry ${index} registers ${instanceId}, but ${node} is no member`);
      this.#registered.set(node, { instanceId, index, term });
      this.#removed.delete(instanceId);
    } else return;
    this.#changedIndex = index;
  }

  onTransition(machine: Machine, event: TraceEvent): void {
    if (event.type === 'start') this.#onStart(machine);
    // The snapshot with which an only member raises its index confirms its configuration.
    if (event.type === 'snapshot' && membersOf(event.state.configuration).join() === machine.name)
      this.#lastRemoved = [];
    if (event.type !== 'send' && event.type !== 'receive') return;
    const { message } = event;
    if (message.type === 'vote-request') {
      const end = { term: message.lastLogTerm, index: message.lastLogIndex };
      if (event.type === 'send') this.#requireAdmission(machine, end, 'campaigns');
      else this.#candidates.get(machine)?.set(message.from, end);
    } else if (message.type === 'vote-response' && message.granted && message.preVote && event.type === 'send')
      // A real vote is sent only after a write, when another request may have arrived.
      this.#requireAdmission(machine, this.#candidates.get(machine)?.get(message.to), `supports ${message.to}`);
  }

  /** The operator may stop a removed voter, so a later configuration entry must have confirmed its removal. */
  requireConfirmedRemoval(name: string): void {
    if (this.#lastRemoved.some((removed) => removed === name))
      throw new Violation('removals are final', `${name} is reported as removed, but a quorum may not know that yet`);
  }

  /** A node that has applied the last change must know what the log records, also if it got that from a snapshot. */
  compare({ label, service }: Machine): void {
    if (service === undefined || service.driver.status().appliedIndex < this.#changedIndex) return;
    const { driver } = service;
    for (const name of this.#startedNames) {
      const [known, registered] = [driver.instanceOf(name), this.#registered.get(name)?.instanceId];
      if (known !== registered)
        throw new Violation('true registrations', `${label} has ${known} for ${name}, and the log has ${registered}`);
    }
    const forgotten = this.#removed.values().find((instanceId) => !driver.hasRemoved(instanceId));
    if (forgotten !== undefined)
      throw new Violation('true registrations', `${label} has no record of the removal of ${forgotten}`);
  }

  #onStart(machine: Machine): void {
    const { name, instanceId } = machine;
    this.#candidates.set(machine, new Map());
    const registration = this.#registered.get(name);
    const isSuccessor = this.#startedNames.has(name) && registration?.instanceId === instanceId;
    this.#startedNames.add(name);
    if (instanceId !== undefined && !this.#admissions.has(instanceId))
      this.#admissions.set(instanceId, isSuccessor ? registration : undefined);
  }

  #requireAdmission({ label, instanceId = '' }: Machine, end: Position | undefined, what: string): void {
    const admission = this.#admissions.get(instanceId);
    if (admission === undefined || end === undefined) return;
    if ((end.term - admission.term || end.index - admission.index) < 0)
      throw new Violation(
        'true registrations',
        `${label} ${what} with a log that ends at ${end.index}, before its own registration at ${admission.index}`,
      );
  }
}
