/**
 * A breadth-first search of every schedule of a few Raft cores. A message can be delivered at any time after it was
 * sent, and any number of times, which covers every loss, delay, repetition and order.
 *
 * The search checks three properties of figure 3 of the Raft paper: election safety, leader completeness and state
 * machine safety. It also checks that reads are linearizable, and that each vote and acknowledgement is on the disk
 * before it is sent or counted. It prints the shortest schedule that fails.
 *
 * Each start state has two to five members, of which at most one has a slow disk or applies slowly. It allows up to
 * four actions: timeouts, crashes, proposals, reads or membership changes. The clock stands still, so a timeout acts as
 * a leadership transfer, and a read as a heartbeat. The search checks no liveness, and includes neither the driver nor
 * the storage.
 */
import type { Message } from '../../../src/core/message.ts';
import { describeMessage } from '../../../src/testing/transcript.ts';
import { History, miscountedEntry } from './history.ts';
import { type Action, type Event, MemberGraph, type MemberState, type Members, type Step } from './member-graph.ts';

/** An action, after which the members `among` finish their work and exchange all new messages, or `only` the votes. */
export type SetupStep = readonly [member: string, action: Action, among: string, only?: 'votes'];

export interface Scenario extends Members {
  /** The steps that lead to the start state. */
  readonly setup: readonly SetupStep[];
  /** The messages of the setup that can still arrive. By default, none. */
  readonly inFlight?: (message: Message) => boolean;
  /** The bound of the search: each of these actions happens at most once, at any one of its members, at any time. */
  readonly actions: readonly (readonly [members: string, action: Action])[];
}

export interface SearchResult {
  readonly states: number;
  /** The violated property. Undefined if no schedule violates any. */
  readonly fault: string | undefined;
  /** The steps from the start state to the fault. No other schedule gets there with fewer changes of members. */
  readonly schedule: readonly string[];
}

interface ClusterState {
  readonly members: readonly MemberState[];
  /** The set of all messages that were sent. */
  readonly network: bigint;
  readonly history: History;
  /** One bit for each of the scenario's actions that has happened. */
  readonly usedActions: number;
  readonly origin: Origin | undefined;
}

/** The step that led to a state: an event at the member with this position. */
interface Origin {
  readonly from: ClusterState;
  readonly position: number;
  readonly event: Event;
}

class Violation extends Error {
  readonly origin: Origin;

  constructor(fault: string, origin: Origin) {
    super(fault);
    this.origin = origin;
  }
}

export function searchEverySchedule(scenario: Scenario): SearchResult {
  return new Search(scenario).run();
}

class Search {
  readonly #scenario: Scenario;
  readonly #graph: MemberGraph;
  /** The visited states, grouped by everything but their network. */
  readonly #visited = new Map<string, ClusterState[]>();

  constructor(scenario: Scenario) {
    this.#scenario = scenario;
    this.#graph = new MemberGraph(scenario);
  }

  run(): SearchResult {
    let states = 0;
    try {
      let level = new Set([this.#withResponses(this.#startState())]);
      while (level.size > 0) {
        const nextLevel = new Set<ClusterState>();
        for (const state of level) for (const next of this.#successors(state)) this.#visit(next, nextLevel);
        states += level.size;
        level = nextLevel;
      }
      return { states, fault: undefined, schedule: [] };
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      return { states, fault: error.message, schedule: this.#scheduleTo(error.origin) };
    }
  }

  /** More messages only allow more schedules. So of two states that differ in nothing else, one is enough. */
  #visit(found: ClusterState, level: Set<ClusterState>): void {
    let key = `${found.history.number} ${found.usedActions}`;
    for (const member of found.members) key += ` ${member.number}`;
    const similar = this.#visited.get(key) ?? [];
    if (similar.some(({ network }) => includes(network, found.network))) return;
    const state = this.#withResponses(found);
    const kept = [state];
    for (const other of similar) {
      if (includes(state.network, other.network)) level.delete(other);
      else kept.push(other);
    }
    this.#visited.set(key, kept);
    level.add(state);
  }

  /** Delivers every message that only causes responses. Such a step prevents no other, so its time does not matter. */
  #withResponses(start: ClusterState): ClusterState {
    let state = start;
    for (let before = 0n; before !== state.network;) {
      before = state.network;
      state.members.forEach((member, position) => {
        for (const packet of this.#graph.inboxOf(position)) {
          if (!includes(state.network, packet.bit)) continue;
          const step = this.#graph.step(member, packet);
          if (!hasEffect(member, step) && !includes(state.network, step.sent))
            state = this.#next(state, position, packet);
        }
      });
    }
    return state;
  }

  #successors(state: ClusterState): ClusterState[] {
    const successors: ClusterState[] = [];
    state.members.forEach((member, position) => {
      const add = (event: Event, usedAction = 0): void => {
        const step = this.#graph.step(member, event);
        if (hasEffect(member, step) || !includes(state.network, step.sent))
          successors.push(this.#next(state, position, event, usedAction));
      };
      for (const packet of this.#graph.inboxOf(position)) if (includes(state.network, packet.bit)) add(packet);
      for (const action of member.pending) add(action);
      this.#scenario.actions.forEach(([members, action], number) => {
        if (members.includes(member.status.id) && (state.usedActions & (1 << number)) === 0) add(action, 1 << number);
      });
    });
    return successors;
  }

  /** Returns the state after a step. Throws a `Violation` if the step is unsafe. */
  #next(from: ClusterState, position: number, event: Event, usedAction = 0): ClusterState {
    const origin = { from, position, event };
    const step = this.#graph.step(memberAt(from, position), event);
    const members = from.members.with(position, step.to);
    const history = from.history.after(step);
    if (typeof history === 'string') throw new Violation(history, origin);
    const fault = miscountedEntry(members);
    if (fault !== undefined) throw new Violation(fault, origin);
    return { members, network: from.network | step.sent, history, usedActions: from.usedActions | usedAction, origin };
  }

  #startState(): ClusterState {
    const { setup, inFlight = () => false } = this.#scenario;
    const { names } = this.#graph;
    const members = this.#graph.initialStates();
    let state: ClusterState = { members, network: 0n, history: new History(), usedActions: 0, origin: undefined };
    for (const [name, action, among, only] of setup) {
      const done = state.network;
      state = this.#finish(state, among, done, only);
      const position = names.findIndex((id) => id === name);
      state = this.#finish(this.#next(state, position, action), among, done, only);
    }
    let network = 0n;
    for (const { bit, message } of names.flatMap((_, position) => this.#graph.inboxOf(position)))
      if (inFlight(message)) network |= bit;
    return { ...state, network, origin: undefined };
  }

  /** Completes the pending work of the members `among`, and delivers each of their messages that is not `done`. */
  #finish(state: ClusterState, among: string, done: bigint, only: SetupStep[3]): ClusterState {
    for (const [position, { status, pending }] of state.members.entries()) {
      if (!among.includes(status.id)) continue;
      const [action] = pending;
      if (action !== undefined) return this.#finish(this.#next(state, position, action), among, done, only);
      for (const packet of this.#graph.inboxOf(position)) {
        const { from, type } = packet.message;
        const isDue = !includes(done, packet.bit) && among.includes(from) && (!only || type.startsWith('vote-'));
        if (isDue) return this.#finish(this.#next(state, position, packet), among, done | packet.bit, only);
      }
    }
    return state;
  }

  /** Lists the steps up to `last`, without those that only cause responses which no later step needs. */
  #scheduleTo(last: Origin): string[] {
    const lines: string[] = [];
    let needed = 0n;
    for (let origin: Origin | undefined = last; origin !== undefined; origin = origin.from.origin) {
      const { from, position, event } = origin;
      const member = memberAt(from, position);
      const step = this.#graph.step(member, event);
      if (!hasEffect(member, step) && (step.sent & ~from.network & needed) === 0n) continue;
      if (typeof event !== 'string') needed |= event.bit;
      lines.unshift(typeof event === 'string' ? `${member.status.id}: ${event}` : describeMessage(event.message));
    }
    return lines;
  }
}

/** Whether a step does more than send messages. */
function hasEffect(from: MemberState, { to, requestedRound, confirmedReads, fault }: Step): boolean {
  return to !== from || requestedRound !== undefined || confirmedReads.length > 0 || fault !== undefined;
}

function memberAt(state: ClusterState, position: number): MemberState {
  return state.members[position] as MemberState;
}

function includes(messages: bigint, others: bigint): boolean {
  return (messages & others) === others;
}
