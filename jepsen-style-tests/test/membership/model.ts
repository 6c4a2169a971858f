/**
 * A fleet as a finite state machine around the real membership policy. Raft, the controller and the orchestrator are
 * abstract, and every disk ends with its instance. There are no partitions, failure domains or restarts.
 *
 * Full clusters have four or six seats, and no disk is full. Shorter timers fire before longer ones, so the search
 * assumes that spare instances ask to join within 3 s.
 */
import { type NodeId, nodeId } from '@lockd/raft';
import { type MembershipPolicy, timing } from 'lockd/service';

export type Policy = typeof MembershipPolicy;

export interface Rollout {
  /** The number of instances at first. */
  readonly size: number;
  /** How many of them the orchestrator stops. Every choice is tried. */
  readonly stops: number;
  /** How many new instances it starts. */
  readonly starts: number;
  readonly maxRunning: number;
  /** It stops an instance only if this many others are ready, as far as it knows. */
  readonly minReady: number;
  readonly crashes: number;
  readonly minVoters: 1 | 3;
  /** Whether a copy takes longer than `handover`. */
  readonly hasLargeTable?: true;
  /** Whether applicants seem older than every member, and so get no seat for being new. */
  readonly hasSlowClocks?: true;
}

const LIVES = ['staying', 'due', 'leaving', 'gone'] as const;
const ROLES = ['spare', 'applicant', 'copying', 'learner', 'voter'] as const;
const SILENCES = ['none', 'noticed', 'failed', 'expired'] as const;
/** A wait that has `begun-after-loss` of a member's power outlasts the time in which that goes unnoticed. */
const WAITS = ['none', 'begun-after-loss', 'begun', 'short', 'long'] as const;

interface Instance {
  readonly name: NodeId;
  readonly isNew: boolean;
  /** `due` means that the orchestrator has yet to stop it. */
  readonly life: (typeof LIVES)[number];
  readonly role: (typeof ROLES)[number];
  /** As the orchestrator knows it. */
  readonly isReady: boolean;
  readonly leads: boolean;
  /** Whether it is a voter after the change that is in progress. */
  readonly isIncoming: boolean;
  /** `silence` and `wait` are the leader's timers for a dead and for a leaving member. */
  readonly silence: (typeof SILENCES)[number];
  readonly wait: (typeof WAITS)[number];
}

export interface State {
  /** Sorted by `codeOf`, so that states which differ only in names are equal. */
  readonly instances: readonly Instance[];
  readonly change: 'none' | 'proposed' | 'joint';
  readonly isLeaderNew: boolean;
  readonly wasFull: boolean;
  readonly crashes: number;
  readonly starts: number;
}

/**
 * Steps of one pace happen in any order, but only while no quicker step is possible. The repository's
 * `test/timing.test.ts` checks that the durations have this order.
 */
const PACES = ['message', 'second', 'spares', 'failure', 'handover', 'later'] as const;

export interface Step {
  readonly what: string;
  /** The orchestrator and crashes do not wait for anything. */
  readonly pace: (typeof PACES)[number] | 'orchestrator' | 'crash';
  readonly next: () => State;
}

const STARTED = {
  isNew: true,
  life: 'staying',
  role: 'spare',
  isReady: false,
  leads: false,
  isIncoming: false,
  silence: 'none',
  wait: 'none',
} as const;
const EXITED = { life: 'gone', leads: false, silence: 'noticed' } as const;

const startOf = (isNew: boolean): number => (isNew ? 60_000 : 0);
const isMember = ({ role }: Instance): boolean => role !== 'spare' && role !== 'applicant';
const isVoter = ({ role }: Instance): boolean => role === 'voter';
const isAlive = ({ life }: Instance): boolean => life !== 'gone';
/** Whether the orchestrator counts the instance as running. */
const isListed = (instance: Instance): boolean => isAlive(instance) || instance.isReady;

function codeOf({ life, role, silence, wait, isNew, isReady, leads, isIncoming }: Instance): number {
  let code = LIVES.indexOf(life);
  code = code * ROLES.length + ROLES.indexOf(role);
  code = code * SILENCES.length + SILENCES.indexOf(silence);
  code = code * WAITS.length + WAITS.indexOf(wait);
  return 16 * code + 8 * Number(isNew) + 4 * Number(isReady) + 2 * Number(leads) + Number(isIncoming);
}

export function keyOf({ instances, change, isLeaderNew, wasFull, crashes }: State): string {
  return change + String.fromCharCode(Number(isLeaderNew), Number(wasFull), crashes, ...instances.map(codeOf));
}

export function hasQuorum({ instances, change }: State): boolean {
  const isMostlyAlive = (voters: readonly Instance[]): boolean => voters.filter(isAlive).length > voters.length / 2;
  const incoming = instances.filter(({ isIncoming }) => isIncoming);
  return isMostlyAlive(instances.filter(isVoter)) && (change !== 'joint' || isMostlyAlive(incoming));
}

/**
 * Whether an instance has become ready without the log, although the leader knows that too few members could be voters.
 * The orchestrator then stops the next voter.
 */
export function isReadyTooEarly(before: State, after: State): boolean {
  const wasPending = ({ name }: Instance): boolean =>
    before.instances.some((each) => each.name === name && !each.isReady);
  const canVote = ({ role, silence, wait }: Instance): boolean =>
    (role === 'learner' || role === 'voter') && silence === 'none' && wait === 'none';
  return (
    after.instances.some((each) => each.isReady && !isMember(each) && wasPending(each)) &&
    after.instances.filter(canVote).length < 3
  );
}

export function isComplete({ instances }: State): boolean {
  return (
    instances.every(({ life, isReady }) => life === 'staying' && isReady) && instances.filter(isVoter).length === 3
  );
}

export class Model {
  readonly #policy: Policy;
  readonly #rollout: Rollout;

  constructor(policy: Policy, rollout: Rollout) {
    this.#policy = policy;
    this.#rollout = rollout;
  }

  *initialStates(): Generator<State> {
    const { size, stops } = this.#rollout;
    const { voters, targetSize } = this.#policy.AUTOPILOT;
    for (let dueBits = 0; dueBits < 2 ** size; dueBits++) {
      const instances = Array.from(
        { length: size },
        (_, at): Instance => ({
          ...STARTED,
          name: nodeId(`old${at + 1}`),
          isNew: false,
          isReady: true,
          leads: at === 0,
          life: (dueBits >> at) & 1 ? 'due' : 'staying',
          role: at < voters ? 'voter' : at < targetSize ? 'learner' : 'spare',
        }),
      );
      if (instances.filter(({ life }) => life === 'due').length === stops)
        yield this.#normalized({
          instances,
          change: 'none',
          isLeaderNew: false,
          wasFull: false,
          crashes: 0,
          starts: 0,
        });
    }
  }

  stepsFrom(state: State): Step[] {
    const view = this.#viewOf(state);
    const steps = [...this.#starts(state), ...(view === undefined ? [] : this.#leaderSteps(state, view))];
    let previous: number | undefined;
    for (const instance of state.instances) {
      if (codeOf(instance) === previous) continue;
      previous = codeOf(instance);
      steps.push(...this.#outsideSteps(state, instance), ...this.#elections(state, instance));
      const own = view && this.#ownStep(state, instance, view);
      if (own !== undefined) steps.push(own);
    }
    const quickest = PACES.find((pace) => steps.some((step) => step.pace === pace));
    return steps.filter(({ pace }) => pace === quickest || pace === 'orchestrator' || pace === 'crash');
  }

  #viewOf({ instances, isLeaderNew, wasFull }: State): MembershipPolicy.EmbeddedView | undefined {
    const { FAILED_AFTER_MS, REMOVE_AFTER_MS, SHRINK_AFTER_MS, SPARES_MS, HANDOVER_MS } = timing;
    const leader = instances.find(({ leads }) => leads);
    if (leader === undefined) return undefined;
    const silentMs = { none: 0, noticed: 500, failed: FAILED_AFTER_MS, expired: REMOVE_AFTER_MS };
    const leavingMs = { none: undefined, 'begun-after-loss': 0, begun: 0, short: SHRINK_AFTER_MS, long: SPARES_MS };
    return {
      mode: 'embedded',
      leader: leader.name,
      ledMs: isLeaderNew ? 0 : HANDOVER_MS,
      wasFull,
      minVoters: this.#rollout.minVoters,
      applicants: instances.filter(({ role }) => role === 'applicant').map((each) => this.#applicantOf(each)),
      members: instances.filter(isMember).map(({ name, role, silence, wait, isNew }) => ({
        name,
        isVoter: role === 'voter',
        isHealthy: role !== 'copying' && silence === 'none',
        // The connection to a machine that has vanished stays open.
        isLate: role !== 'copying' && silence === 'noticed',
        silentMs: silentMs[silence],
        stalledMs: 0,
        diskFullMs: 0,
        leavingMs: leavingMs[wait],
        startedMs: startOf(isNew),
      })),
    };
  }

  #applicantOf({ name, isNew }: Instance): MembershipPolicy.Applicant {
    return { name, startedMs: this.#rollout.hasSlowClocks ? 0 : startOf(isNew) };
  }

  /** The orchestrator also replaces an instance that has crashed. */
  *#starts(state: State): Generator<Step> {
    const { size, stops, starts, maxRunning } = this.#rollout;
    const listed = state.instances.filter(isListed);
    const lasting = listed.filter(({ life }) => life === 'staying' || life === 'gone');
    if (listed.length >= maxRunning || lasting.length >= size - stops + starts) return;
    const name = nodeId(`new${state.starts + 1}`);
    const instances = [...state.instances, { ...STARTED, name }];
    yield this.#stepTo('orchestrator', `${name} starts`, { ...state, instances, starts: state.starts + 1 });
  }

  *#outsideSteps(state: State, instance: Instance): Generator<Step> {
    const { minReady, crashes } = this.#rollout;
    const step = this.#stepsOf(state, instance);
    if (!isAlive(instance) && instance.isReady)
      yield step('orchestrator', 'fails its health check', { isReady: false });
    if (instance.life === 'due' && state.instances.filter(({ isReady }) => isReady).length > minReady)
      yield step('orchestrator', 'gets SIGTERM', { life: 'leaving', isReady: false });
    if (!isAlive(instance) || state.crashes === crashes) return;
    const crash = this.#stepsOf({ ...state, crashes: state.crashes + 1 }, instance);
    yield crash('crash', 'crashes', EXITED);
    if (isMember(instance)) yield crash('crash', 'loses power', { ...EXITED, silence: 'none' });
  }

  /** A new leader knows no request and no timer. It may lack a change that was only proposed. */
  *#elections(state: State, winner: Instance): Generator<Step> {
    if (!isVoter(winner) || !isAlive(winner) || state.instances.some((each) => each.leads && isVoter(each))) return;
    for (const change of state.change === 'proposed' ? (['none', 'proposed'] as const) : [state.change]) {
      const instances = state.instances.map(
        (each): Instance => ({
          ...each,
          leads: each === winner,
          role: each.role === 'applicant' ? 'spare' : each.role,
          isIncoming: each.isIncoming && change !== 'none',
          silence: isAlive(each) ? 'none' : 'noticed',
          wait: 'none',
        }),
      );
      yield this.#stepTo('message', `${winner.name} is elected`, { ...state, instances, change, isLeaderNew: true });
    }
  }

  #ownStep(state: State, instance: Instance, view: MembershipPolicy.EmbeddedView): Step | undefined {
    if (instance.life === 'gone') return this.#timerOfDead(state, instance);
    if (instance.life === 'leaving') return this.#leaverStep(state, instance, view);
    const { role, isReady, name } = instance;
    const step = this.#stepsOf(state, instance);
    if (role === 'copying')
      return step(this.#rollout.hasLargeTable ? 'later' : 'second', 'catches up', { role: 'learner', isReady: true });
    if (isMember(instance)) return undefined;
    const applicant = this.#applicantOf(instance);
    const ahead = view.applicants.filter((other) => other.name !== name);
    if (!this.#policy.isSurplus(applicant, ahead, view.members))
      return role === 'spare' ? step(isReady ? 'second' : 'message', 'asks to join', { role: 'applicant' }) : undefined;
    if (!isReady && !this.#policy.awaitsCopies(applicant, view.members))
      return step('message', 'is ready without the log', { role: 'spare', isReady: true });
    return role === 'applicant' ? step('message', 'is not needed', { role: 'spare' }) : undefined;
  }

  #timerOfDead(state: State, instance: Instance): Step | undefined {
    const step = this.#stepsOf(state, instance);
    const { role, silence } = instance;
    if (role === 'applicant') return step('second', 'no longer applies', { role: 'spare' });
    if (role === 'spare' || silence === 'expired') return undefined;
    if (silence === 'none') return step('second', 'misses heartbeats', { silence: 'noticed' });
    if (silence === 'noticed') return step('failure', 'counts as failed', { silence: 'failed', wait: 'none' });
    return role === 'voter' ? undefined : step('later', 'is due for removal', { silence: 'expired' });
  }

  #leaverStep(state: State, instance: Instance, view: MembershipPolicy.EmbeddedView): Step | undefined {
    const step = this.#stepsOf(state, instance);
    if (!isMember(instance)) return step('message', 'exits', { ...EXITED, role: 'spare' });
    const isLossUnnoticed = state.instances.some((each) => isMember(each) && !isAlive(each) && each.silence === 'none');
    if (instance.wait === 'none')
      return step('message', 'asks to leave', { wait: isLossUnnoticed ? 'begun-after-loss' : 'begun' });
    if (this.#isSettled(state) && this.#policy.isKept(view, instance.name))
      return step('message', 'is released, and exits with its vote', EXITED);
    if (instance.wait === 'begun-after-loss' && isLossUnnoticed) return undefined;
    if (instance.wait.startsWith('begun')) return step('second', 'has waited for SHRINK_AFTER_MS', { wait: 'short' });
    if (instance.wait === 'short') return step('spares', 'has waited for SPARES_MS', { wait: 'long' });
    return step('handover', 'times out, and exits with its vote', EXITED);
  }

  *#leaderSteps(state: State, view: MembershipPolicy.EmbeddedView): Generator<Step> {
    if (state.isLeaderNew)
      yield this.#stepTo('second', 'the leader is no longer new', { ...state, isLeaderNew: false });
    if (state.wasFull && view.members.length < this.#policy.AUTOPILOT.fullSize)
      yield this.#stepTo('spares', 'the cluster no longer counts as full', { ...state, wasFull: false });
    if (state.change === 'proposed')
      yield this.#stepTo('message', 'the joint configuration is committed', { ...state, change: 'joint' });
    if (state.change === 'joint') {
      const instances = state.instances.map(
        (each): Instance => ({
          ...each,
          role: each.isIncoming ? 'voter' : isVoter(each) ? 'learner' : each.role,
          isIncoming: false,
        }),
      );
      yield this.#stepTo('message', 'the new voters take over', { ...state, instances, change: 'none' });
    }
    const change = this.#isSettled(state) ? this.#policy.nextChange(view) : undefined;
    if (change?.type === 'voters') {
      const instances = state.instances.map((each) => ({ ...each, isIncoming: change.voters.includes(each.name) }));
      yield this.#stepTo('message', `the leader proposes the voters ${change.voters.join(', ')}`, {
        ...state,
        instances,
        change: 'proposed',
      });
    } else if (change !== undefined) {
      const step = this.#stepsOf(state, state.instances.find(({ name }) => name === change.name) as Instance);
      yield change.type === 'add'
        ? step('message', 'is added', { role: 'copying' })
        : step('message', 'is removed', { role: 'spare', wait: 'none' });
    }
  }

  #isSettled({ change, instances }: State): boolean {
    return change === 'none' && instances.some((each) => each.leads && isVoter(each));
  }

  /** Returns a function that makes a step which changes only this instance. */
  #stepsOf(state: State, instance: Instance): (pace: Step['pace'], what: string, change: Partial<Instance>) => Step {
    return (pace, what, change) => ({
      pace,
      what: `${instance.name} ${what}`,
      next: () =>
        this.#normalized({
          ...state,
          instances: state.instances.map((each) => (each === instance ? { ...each, ...change } : each)),
        }),
    });
  }

  #stepTo(pace: Step['pace'], what: string, state: State): Step {
    return { pace, what, next: () => this.#normalized(state) };
  }

  #normalized(state: State): State {
    const instances = state.instances.filter((each) => isListed(each) || each.role !== 'spare');
    instances.sort((one, other) => codeOf(one) - codeOf(other));
    const isFull = instances.filter(isMember).length >= this.#policy.AUTOPILOT.fullSize;
    return { ...state, instances, wasFull: state.wasFull || isFull };
  }
}
