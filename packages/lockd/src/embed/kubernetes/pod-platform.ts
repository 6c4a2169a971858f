import type { Random } from '@lockd/raft';
import { type Clock, isoTime, sleep } from '../../support/clock.ts';
import type { Logger } from '../../support/log.ts';
import { familyOf, Init } from '../discovery/init.ts';
import type { Unreachable } from '../discovery/prober.ts';
import type { ClusterRecord, Report } from '../discovery/protocol.ts';
import { Controller, type ControllerEnvironment, type Platform } from '../member/controller.ts';
import { AutoInit, type AutoInitDependencies, BlockedError, describeObstacles, searchNamespace } from './auto-init.ts';
import {
  isOfOtherNamespace,
  judge,
  LEADERLESS_WITHOUT_QUORUM_MS,
  type Obstacle,
  type Plan,
  rankOf,
} from './conditions.ts';
import { watchOwnPod } from './own-pod.ts';
import { addressesIn, type Pod, type PodApi, type PodIdentity } from './pod.ts';
import { PodList } from './pod-list.ts';

/** Durations are in milliseconds. */
const TIMING = {
  tickMs: 250,
  /** Delay before the first check whether a cluster must be created. A new pod usually finds a running one sooner. */
  firstCheckMs: 1000,
  /**
   * For this long after losing its leader, an instance that is not a member asks only the known members, not the API.
   */
  failoverMs: 3000,
  /** Interval between pod lists while there is a leader. The list is then needed only to detect a second cluster. */
  idleListMs: 30_000,
  /**
   * Interval between searches for a cluster in the whole namespace. They dial every pod, so only the oldest pod
   * searches more often.
   */
  searchMs: 10_000,
  /** The oldest pod creates the cluster. In case it cannot reach the API, each younger pod tries this much later. */
  takeOverMs: 5000,
  /** How long the status warns of possible data loss after a cluster was created or replaced automatically. */
  lossWarningMs: 600_000,
  /**
   * If the only unresponsive pods are terminating, a new pod waits this long for them to end or respond. After that,
   * `settled()` resolves anyway.
   */
  terminatingMs: 30_000,
} as const;

const CREATING = 'the pods create one automatically';
const FOUND_OUTSIDERS =
  'pods outside the selector have a cluster with the same secret and port, so this instance uses that cluster. If they belong to another application, give each application its own secret';

/** What an instance in a pod needs besides the dependencies of every instance. */
export interface PodEnvironment {
  readonly api: PodApi;
  readonly identity: PodIdentity;
  /** Returns the client URL for a pod's address. */
  readonly clientOf: (ip: string) => string;
  /** Returns the largest `sessionTtl` of the pod's clients. */
  readonly sessionTtlMs: () => number;
}

/**
 * Opens the controller of an instance that discovers the others through the API, leaves when its pod is deleted, and
 * creates or replaces the cluster by itself. Call it only after `findOwnPod` has resolved in this pod.
 */
export function openPodController(
  environment: Omit<ControllerEnvironment, 'discover' | 'platform'>,
  pod: PodEnvironment,
): Promise<Controller> {
  const platform = new PodPlatform(environment, pod);
  // Clients switch to a new cluster only if they know its family ID. A cluster created with `dns:` or another selector
  // has a different ID from the clusters that these pods create, so tell its clients the pods' ID too.
  const node = { ...environment.node, nextFamily: familyOf(pod.identity) };
  return Controller.open({ ...environment, node, platform, discover: () => platform.discover() });
}

type Instance = Parameters<Platform['start']>[0];

class PodPlatform implements Platform {
  readonly #pod: PodEnvironment;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #random: Random;
  readonly #initCommand: string;
  readonly #dependencies: AutoInitDependencies;
  readonly #list: PodList;
  readonly #stopping = new AbortController();
  #instance: Instance | undefined;
  #reasonToLeave: string | undefined;
  #watchProblem: string | undefined;
  /** Client URLs of pods outside the selector that know a cluster. Undefined until the namespace has been searched. */
  #outsiders: readonly string[] | undefined;
  /** Whether the last search of the namespace found a pod outside the selector that prevents a new cluster. */
  #isBlockedOutside = false;
  /** Whether the last check found no cluster, and the only pods that did not respond are terminating. */
  #awaitsOnlyTerminating = false;
  #attempt: AutoInit | undefined;
  /** What keeps a cluster from being created or replaced, while the instance has no leader. */
  #progress: string | undefined;
  /**
   * Which cluster to replace, as determined by the last check of the pods. Undefined while the instance has a leader.
   */
  #plan: Plan | undefined;
  #checkAtMs: number;
  /**
   * The time since which nothing has prevented a new cluster, except that an older pod has the first turn to create it.
   */
  #clearSinceMs: number | undefined;
  #reportedClusterId: string | undefined;

  constructor(environment: Omit<ControllerEnvironment, 'discover'>, pod: PodEnvironment) {
    const { clock, log, random } = environment.node;
    const { api, identity: self, clientOf } = pod;
    this.#pod = pod;
    this.#clock = clock;
    this.#log = log;
    this.#random = random;
    this.#initCommand = environment.initCommand;
    this.#list = new PodList(api, self.selector, clock);
    this.#checkAtMs = clock.nowMs() + TIMING.firstCheckMs;
    this.#dependencies = {
      clock,
      dial: environment.dial,
      api,
      self,
      clientOf,
      notify: (line) => log.info(line),
      onProgress: (reason) => {
        this.#progress = `this instance is preparing a new cluster, and is ${reason}`;
      },
      onOutsiders: (clients) => {
        if (clients.length > 0 && !this.#outsiders?.length) log.warn(FOUND_OUTSIDERS, { addresses: clients.join() });
        this.#outsiders = clients;
      },
    };
  }

  get isLeaving(): boolean {
    return this.#reasonToLeave !== undefined;
  }

  start(instance: Instance): void {
    this.#instance = instance;
    void this.#leaveWithPod(instance);
    void this.#run(instance);
  }

  stop(): void {
    this.#stopping.abort();
    this.#attempt?.abort();
  }

  accepts(report: Report): boolean {
    return !isOfOtherNamespace(report, this.#pod.identity);
  }

  amend(report: Report): Report {
    const { identity, sessionTtlMs } = this.#pod;
    const { namespace, uid, selector } = identity;
    const { cluster, leader } = report;
    const isLeaderless = leader === null;
    const isRecent = this.#clock.wallMs() - (cluster?.origin?.atMs ?? Number.NEGATIVE_INFINITY) < TIMING.lossWarningMs;
    const watchProblem = this.isLeaving ? undefined : this.#watchProblem;
    return {
      ...report,
      state: this.#stateOf(report),
      reason: isLeaderless ? this.#reasonWithoutLeader(report) : report.reason,
      warnings: [
        ...report.warnings,
        ...(cluster !== null && isRecent ? [describeLoss(cluster)] : []),
        ...(watchProblem === undefined
          ? []
          : [`this instance will not notice the deletion of its pod: ${watchProblem}`]),
      ],
      pod: {
        namespace,
        uid,
        selector,
        sessionTtlMs: isLeaderless ? sessionTtlMs() : 0,
        isInitializing: this.#attempt !== undefined,
      },
    };
  }

  /**
   * Returns the client URLs of the pods. Waits for the API only if no list is cached, so that an outage of the API
   * cannot delay a failover.
   */
  async discover(): Promise<readonly string[]> {
    const list = this.#list;
    const { cluster = null, leader = null, leaderlessMs = 0, name = null } = this.#instance?.report() ?? {};
    const isFailover = cluster !== null && name === null && leaderlessMs < TIMING.failoverMs;
    if (list.pods === undefined) await list.refresh(list.intervalMs);
    else if (!isFailover) void list.refresh(Math.max(list.intervalMs, leader === null ? 0 : TIMING.idleListMs));
    if (list.failure !== undefined) throw list.failure;
    return [...addressesIn(list.pods ?? []).map(this.#pod.clientOf), ...(this.#outsiders ?? [])];
  }

  #stateOf({ state, cluster, leader, leaderlessMs, isLeaving }: Report): Report['state'] {
    // A pod on a dead machine stays in the state Terminating indefinitely. Stop waiting for such pods after a timeout,
    // or the application would never become ready.
    const isStuck = this.#awaitsOnlyTerminating && leaderlessMs >= TIMING.terminatingMs && isLeaving !== true;
    const isUninitialized = state === 'uninitialized' || (isStuck && cluster === null && leader === null);
    if (!isUninitialized) return state;
    // Report `uninitialized`, which passes readiness probes, only after a search of the namespace has found no cluster.
    // Otherwise a rolling deploy could remove pods with another label before this instance has found their cluster.
    return this.#outsiders?.length === 0 ? 'uninitialized' : 'pending';
  }

  #reasonWithoutLeader({ cluster, reason, isLeaving }: Report): string | null {
    const lost = this.#plan?.lost ?? cluster ?? undefined;
    // Until the pods have been checked, report the reason that applies outside Kubernetes. Replace that reason if it
    // recommends `lockd init`, because pods create their cluster automatically.
    const isAdviceWrong = lost === undefined && reason?.endsWith(this.#initCommand) === true;
    const progress = this.#progress ?? (isAdviceWrong ? CREATING : undefined);
    if (progress === undefined || isLeaving === true) return reason;
    return `${lost === undefined ? 'no cluster exists yet' : `cluster ${lost.id} has no leader`}: ${progress}`;
  }

  async #leaveWithPod(instance: Instance): Promise<void> {
    const { api, identity: self } = this.#pod;
    const onProblem = (problem: string | undefined): void => {
      if (problem !== undefined && this.#watchProblem === undefined && !this.isLeaving)
        this.#log.warn('cannot watch the pod', { reason: problem });
      this.#watchProblem = problem;
    };
    const onRead = (reason: string | undefined): void => {
      if (reason === this.#reasonToLeave) return;
      if (reason === undefined) this.#log.info('the pod matches the selector again');
      else this.#log.info('leaving the cluster', { reason });
      this.#reasonToLeave = reason;
      instance.updateLeaving();
    };
    const dependencies = { api, self, clock: this.#clock, random: this.#random, onProblem, onRead };
    await watchOwnPod(dependencies, this.#stopping.signal);
  }

  async #run(instance: Instance): Promise<void> {
    while (!this.#stopping.signal.aborted) {
      await this.#tick(instance.report());
      await sleep(this.#clock, TIMING.tickMs);
    }
  }

  async #tick({ cluster, leader, leaderlessMs }: Report): Promise<void> {
    if (cluster?.origin !== undefined && cluster.id !== this.#reportedClusterId) {
      this.#reportedClusterId = cluster.id;
      if (this.#clock.wallMs() - cluster.origin.atMs < TIMING.lossWarningMs) this.#log.warn(describeLoss(cluster));
    }
    if (leader !== null || (cluster !== null && leaderlessMs < LEADERLESS_WITHOUT_QUORUM_MS)) {
      this.#progress = undefined;
      this.#plan = undefined;
      this.#clearSinceMs = undefined;
      // Forget the pods outside the selector, because their addresses will be reused by other pods.
      if (leader !== null) this.#outsiders = [];
      this.#isBlockedOutside = false;
      return;
    }
    if (this.#clock.nowMs() < this.#checkAtMs) return;
    const previous = this.#progress;
    this.#progress = await this.#check(cluster === null).catch(
      (error: unknown) => `the pods cannot create a new one, because ${(error as Error).message}`,
    );
    if (this.#progress !== undefined && this.#progress !== previous) this.#log.debug(this.#progress);
    this.#checkAtMs = this.#clock.nowMs() + this.#intervalMs;
  }

  get #rank(): number | undefined {
    return rankOf(this.#list.pods ?? [], this.#pod.identity.uid);
  }

  /**
   * Time between two checks whether a cluster must be created. The oldest pod checks often, because it creates the
   * cluster. The others check mainly to keep their status current.
   */
  get #intervalMs(): number {
    const { pods = [], intervalMs } = this.#list;
    if (this.#rank === 0) return this.#isBlockedOutside ? intervalMs : Math.max(1000, 20 * pods.length);
    return this.#isBlockedOutside ? Math.max(intervalMs, TIMING.searchMs) : intervalMs;
  }

  /**
   * Queries the pods, and creates or replaces the cluster if it is this instance's turn. Resolves to a description of
   * what the instance is waiting for, if anything.
   */
  async #check(isNewcomer: boolean): Promise<string | undefined> {
    const { identity: self, clientOf } = this.#pod;
    const clearSinceMs = this.#clearSinceMs ?? this.#clock.nowMs();
    this.#clearSinceMs = undefined;
    await this.#list.refresh(this.#intervalMs);
    const { pods = [], failure } = this.#list;
    if (failure !== undefined && pods.length === 0) throw failure;
    const clients = addressesIn(pods).map(clientOf);
    const probe = new Init({}, { ...this.#dependencies, discover: async () => clients });
    const { found, unreachable } = await probe.probe(clients).finally(() => probe.release());
    const reports = [...found.values()].map(({ report }) => report);
    const verdict = judge({ pods, reports, unreachable }, self, clientOf);
    this.#awaitsOnlyTerminating =
      verdict.type === 'blocked' &&
      reports.every(({ cluster }) => cluster === null) &&
      failure === undefined &&
      areTerminating(unreachable, pods, clientOf);
    if (verdict.type === 'has-leader') return undefined;

    // An interrupted attempt may have stopped the old nodes, after which no pod reports the old voters. In that case
    // keep the earlier plan, which still lists them.
    const isForgotten =
      verdict.plan.lost?.id === this.#plan?.lost?.id && reports.every(({ members }) => members.length === 0);
    const plan = (isForgotten ? this.#plan : undefined) ?? verdict.plan;
    this.#plan = plan;
    if (failure !== undefined && verdict.type === 'blocked')
      return `${describeObstacles(verdict.obstacles)}. The pods cannot create a new one, because ${failure.message}`;
    if (failure !== undefined) throw failure;
    const rank = this.#rank;
    const active = pods.find(({ uid }) => reports.some(({ pod }) => pod?.uid === uid && pod.isInitializing));
    // Do not reserve the instances during this search, because a reserved instance could not join a cluster that the
    // search finds.
    const search = async (): Promise<string | undefined> => {
      const obstacles = await searchNamespace(this.#dependencies, plan, clients);
      this.#isBlockedOutside = obstacles.length > 0;
      return this.#isBlockedOutside ? this.#describeBlock(obstacles, plan) : undefined;
    };
    if (this.#isBlockedOutside) return search();
    const isNext = verdict.type === 'clear' && verdict.waitMs === 0 && active === undefined && rank !== undefined;
    if (isNext && this.#clock.nowMs() - clearSinceMs >= rank * TIMING.takeOverMs) return this.#initialize(plan);
    if (isNext) this.#clearSinceMs = clearSinceMs;
    if (isNewcomer && this.#outsiders === undefined) await search();
    if (verdict.type === 'blocked') return this.#describeBlock(verdict.obstacles, plan);
    if (active !== undefined)
      return `${active.name} is preparing a new cluster, and is waiting for earlier locks to expire`;
    return plan.lost === undefined ? CREATING : 'unless it elects one soon, the pods replace it automatically';
  }

  async #initialize(plan: Plan): Promise<string | undefined> {
    if (this.#stopping.signal.aborted || this.#instance?.report().isLeaving === true) return undefined;
    this.#attempt = new AutoInit(plan, this.#dependencies);
    try {
      await this.#attempt.run();
      return undefined;
    } catch (error) {
      if (!(error instanceof BlockedError)) throw error;
      this.#isBlockedOutside = error.isOutside;
      return this.#describeBlock(error.obstacles, plan);
    } finally {
      this.#attempt = undefined;
    }
  }

  #describeBlock(obstacles: readonly Obstacle[], { lost }: Plan): string {
    const flags = lost === undefined ? '--force' : `--replaces ${lost.id} --force`;
    return `the pods cannot create a new one, because ${describeObstacles(obstacles)}. They retry automatically. Do not force-delete a pod whose machine may be running. If you are sure that no other cluster grants locks, run this in a pod: ${this.#initCommand} ${flags}`;
  }
}

/**
 * Whether some addresses do not respond, and all of them belong to terminating pods. Those pods are being deleted
 * anyway, so a rollout need not wait for them.
 */
function areTerminating(
  unreachable: readonly Unreachable[],
  pods: readonly Pod[],
  clientOf: (ip: string) => string,
): boolean {
  const staying = addressesIn(pods.filter(({ isTerminating }) => !isTerminating)).map(clientOf);
  const silent = unreachable.filter(({ isRefused }) => !isRefused);
  return silent.length > 0 && !silent.some(({ client }) => staying.includes(client));
}

/** States what may have been lost when instances created a cluster by themselves. */
function describeLoss({ id, replaces, origin }: ClusterRecord): string {
  const { kind, atMs = 0, recoveredIndex = 0 } = origin ?? {};
  const time = isoTime(atMs);
  if (kind === 'created')
    return `cluster ${id} was created automatically at ${time}. If these pods had a cluster before, all its \`once\` records and keyed locks are gone`;
  const loss =
    recoveredIndex === 0
      ? 'No log survived, so all `once` records and keyed locks are gone'
      : `\`once\` records and keyed locks after log entry ${recoveredIndex} may be gone`;
  return `cluster ${id} replaced cluster ${replaces} automatically at ${time}. ${loss}`;
}
