/**
 * Creates or replaces a cluster in Kubernetes without an operator. This is safe if a pod that the API does not list has
 * stopped. The instance first reserves the instances of all pods, which keeps them from joining or creating a cluster.
 * If a later pod list shows no other pod, no other instance can serve a cluster or create one.
 */

import { type Clock, sleep, within } from '../../../support/clock.ts';
import { durationText } from '../../../support/duration-text.ts';
import { ControlConnection, type Dialer } from '../../discovery/control-connection.ts';
import { Init, type InitResult, type Reserved, sessionPauseMs } from '../../discovery/init.ts';
import { addressOf, type Origin, type Report } from '../../discovery/protocol.ts';
import { addressesIn, mayRun, type Pod, type PodApi, type PodIdentity } from '../../kubernetes/pod.ts';
import { isPodOfMissingVoter, judge, type Obstacle, objectionOfOutsider, type Plan } from './conditions.ts';

/** How long a pod that does not match the selector may take to respond. */
const OUTSIDER_TIMEOUT_MS = 2000;
const MAX_OUTSIDERS_AT_ONCE = 128;
/** The pods are listed again whenever a list shows a new pod, at most this many times. */
const MAX_LISTS = 5;
const POLL_MS = 250;
const RETRY_MS = 1000;
/**
 * After the wait for old locks to expire, a starting pod gets this long to respond. Keep it short, because `lockd init
 * --force` cannot run while the automatic attempt has the instances reserved.
 */
const AFTER_PAUSE_MS = 30_000;
const MAX_MISSING_VOTERS = 12;

export interface AutoInitDependencies extends Dialer {
  readonly clock: Pick<Clock, 'nowMs' | 'wallMs' | 'after'>;
  readonly api: PodApi;
  readonly self: PodIdentity;
  /** Returns the client URL for a pod's address. */
  readonly clientOf: (ip: string) => string;
  /** Receives messages about what the new cluster assumes and what data is lost, one line at a time. */
  readonly notify: (line: string) => void;
  /** Receives what the procedure is waiting for. */
  readonly onProgress: (reason: string, obstacles?: readonly Obstacle[]) => void;
  /** Receives the client URLs of pods outside the label selector that know a cluster. */
  readonly onOutsiders: (clients: readonly string[]) => void;
}

/**
 * Thrown if the pods or their cluster have changed during an attempt to create a cluster. The attempt must start over,
 * including its wait for old locks to expire.
 */
class OutdatedError extends Error {}

/** A new cluster cannot be created for now, because some pods may serve another cluster. */
export class BlockedError extends Error {
  readonly obstacles: readonly Obstacle[];
  /**
   * Whether the blocking pods are outside the label selector. Such a pod may have granted locks while this instance was
   * waiting for old locks to expire.
   */
  readonly isOutside: boolean;

  constructor(obstacles: readonly Obstacle[], isOutside: boolean) {
    super(describeObstacles(obstacles));
    this.obstacles = obstacles;
    this.isOutside = isOutside;
  }
}

export function describeObstacles(obstacles: readonly Obstacle[]): string {
  const shown = obstacles.slice(0, 5).map(({ name, reason }) => `${name} ${reason}`);
  const more = obstacles.length - shown.length;
  return `${shown.join('; ')}${more > 0 ? `; and ${more} more` : ''}`;
}

/** Resolves to the report of the instance at a client URL, or to undefined if there is none in time. */
export async function reportOf(client: string, dialer: Dialer): Promise<Report | undefined> {
  const connection = new ControlConnection(client, dialer);
  const report = await within(dialer.clock, OUTSIDER_TIMEOUT_MS, connection.report()).catch(() => undefined);
  connection.close();
  return report;
}

/**
 * Queries all running pods of the namespace and the last addresses of the missing voters, except the client URLs in
 * `skipped`. Resolves to the pods that prevent a new cluster. Rejects if the Kubernetes API fails.
 */
export async function searchNamespace(
  dependencies: AutoInitDependencies,
  plan: Plan,
  skipped: readonly string[],
): Promise<Obstacle[]> {
  const { api, self, clientOf, onOutsiders } = dependencies;
  const targets = new Map<string, Pod | undefined>(plan.missingVoters.map(({ client }) => [client, undefined]));
  for (const pod of await api.list({})) if (mayRun(pod) && pod.ip !== undefined) targets.set(clientOf(pod.ip), pod);
  for (const client of skipped) targets.delete(client);
  const queue = [...targets];
  const obstacles: Obstacle[] = [];
  const outsiders: string[] = [];
  const ask = async (): Promise<void> => {
    for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
      const [client, pod] = next;
      const report = await reportOf(client, dependencies);
      const reason = report === undefined ? undefined : objectionOfOutsider(report, self);
      if (reason !== undefined) obstacles.push({ name: pod?.name ?? addressOf(client), reason });
      if (pod === undefined) continue;
      if (reason !== undefined) outsiders.push(client);
      else if (report === undefined && isPodOfMissingVoter(pod, plan, clientOf))
        obstacles.push({
          name: pod.name,
          reason: 'does not match the selector, but holds a vote and does not respond',
        });
    }
  };
  await Promise.all(Array.from({ length: Math.min(queue.length, MAX_OUTSIDERS_AT_ONCE) }, ask));
  onOutsiders(outsiders);
  return obstacles;
}

/** One attempt to create a cluster automatically. It keeps all instances reserved until the cluster exists. */
export class AutoInit {
  readonly #dependencies: AutoInitDependencies;
  readonly #plan: Plan;
  readonly #init: Init;
  /** The connection that reserves this pod's own instance. While it is open, no other pod can create a cluster. */
  #own: ControlConnection | undefined;
  /**
   * UIDs of the pods whose nodes this attempt has stopped, because they belong to the lost cluster. Set when the wait
   * for old locks to expire begins.
   */
  #quarantined: ReadonlySet<string | undefined> | undefined;
  #isAborted = false;

  /** `plan` says which cluster to replace. It comes from an earlier look at the pods, so `run` validates it again. */
  constructor(plan: Plan, dependencies: AutoInitDependencies) {
    const { clock, dial, notify } = dependencies;
    this.#dependencies = dependencies;
    this.#plan = plan;
    // The first start of an application looks the same as a restart after all its pods were lost, so always proceed as
    // if an earlier cluster were being replaced.
    const request = { replaces: plan.lost?.id ?? plan.family };
    this.#init = new Init(request, { clock, dial, notify, discover: async () => [] });
  }

  /** Resolves when the cluster has a leader. Rejects with a {@link BlockedError}, or with any other cause. */
  async run(): Promise<InitResult> {
    try {
      const init = this.#init;
      const before = await this.#check();
      await init.quarantineAll();
      this.#quarantined = new Set(before.flatMap(({ report }) => (report.cluster === null ? [] : report.pod?.uid)));
      const logPauseMs = this.#plan.lost === undefined ? 0 : init.announcePause();
      await this.#pauseAndCheck(logPauseMs, before);
      await init.quarantineAll();
      this.#checkOwnReservation();
      return await init.bootstrap({ family: this.#plan.family, origin: this.#origin() });
    } finally {
      this.abort();
    }
  }

  abort(): void {
    this.#isAborted = true;
    this.#init.release();
  }

  async #pauseAndCheck(logPauseMs: number, before: readonly Reserved[]): Promise<void> {
    const { clock, onProgress, notify } = this.#dependencies;
    const startMs = clock.nowMs();
    let pauseMs = 0;
    let instances = before;
    for (;;) {
      // Compute the wait again after each check, because a new pod may report a longer session TTL.
      const neededMs = Math.max(logPauseMs, sessionPauseMs(instances.map(({ report }) => report)), 1);
      if (neededMs <= pauseMs) return;
      pauseMs = neededMs;
      const progress = `waiting ${durationText(pauseMs)} for the locks of any earlier cluster to expire`;
      notify(progress);
      onProgress(progress);
      await this.#waitUntil(startMs + pauseMs);
      instances = await this.#checkUntil(startMs + pauseMs + AFTER_PAUSE_MS);
    }
  }

  async #checkUntil(deadlineMs: number): Promise<readonly Reserved[]> {
    const { clock, onProgress } = this.#dependencies;
    for (;;) {
      try {
        return await this.#check();
      } catch (error) {
        const isFinal = error instanceof OutdatedError || (error instanceof BlockedError && error.isOutside);
        if (isFinal || clock.nowMs() >= deadlineMs) throw error;
        onProgress(
          `waiting, because ${(error as Error).message}`,
          error instanceof BlockedError ? error.obstacles : [],
        );
        await this.#waitUntil(clock.nowMs() + RETRY_MS);
      }
    }
  }

  /** Reserves the instance of every pod, and throws unless it is safe to create a cluster. */
  async #check(): Promise<readonly Reserved[]> {
    const { api, self, clientOf } = this.#dependencies;
    let pods = await api.list({ selector: self.selector });
    for (let count = 0; count < MAX_LISTS; count++) {
      const reserved = await this.#reserve(pods);
      const outsiders = await searchNamespace(this.#dependencies, this.#plan, addressesIn(pods).map(clientOf));
      if (outsiders.length > 0) throw new BlockedError(outsiders, true);
      const isReserved = (pod: Pod): boolean => reserved.some(({ report }) => report.pod?.uid === pod.uid);
      pods = await api.list({ selector: self.selector });
      if (pods.some((pod) => mayRun(pod) && !isReserved(pod))) continue;
      // Confirm that every instance is still reserved for this attempt. If a reservation ended before the pod list was
      // read, that instance may have joined or created a cluster unnoticed.
      const confirmed = await this.#reserve(pods);
      if (confirmed.every(({ connection }) => reserved.some((each) => each.connection === connection)))
        return confirmed;
    }
    throw new Error('the pods keep changing');
  }

  async #reserve(pods: readonly Pod[]): Promise<readonly Reserved[]> {
    const { self, clientOf } = this.#dependencies;
    this.#checkOwnReservation();
    const { found, unreachable } = await this.#init.probe(addressesIn(pods).map(clientOf));
    const instances = [...found.values()];
    const check = (): void => {
      this.#checkOwnReservation();
      const reports = instances.map(({ report }) => report);
      const verdict = judge({ pods, reports, unreachable }, self, clientOf);
      if (verdict.type === 'has-leader') throw new OutdatedError('the cluster has a leader');
      if (this.#quarantined !== undefined) this.#checkNoNewCluster(reports, this.#quarantined);
      if (verdict.type === 'blocked') throw new BlockedError(verdict.obstacles, false);
      if (this.#quarantined === undefined && (verdict.waitMs > 0 || verdict.plan.lost?.id !== this.#plan.lost?.id))
        throw new OutdatedError('the cluster has changed');
    };
    // Validate the pods' reports twice: before reserving their instances, so as not to disturb a running cluster, and
    // afterwards, when the instances can no longer join or create a cluster.
    check();
    await this.#init.reserve(found);
    check();
    this.#own ??= instances.find(({ report }) => report.pod?.uid === self.uid)?.connection;
    return instances;
  }

  /**
   * Throws if a pod reports a cluster that was not stopped before the wait for old locks to expire, and so may have
   * granted locks during that wait.
   */
  #checkNoNewCluster(reports: readonly Report[], quarantined: ReadonlySet<string | undefined>): void {
    const { lost } = this.#plan;
    for (const { cluster, pod, client } of reports) {
      if (cluster === null || pod?.namespace !== this.#dependencies.self.namespace) continue;
      if (!quarantined.has(pod.uid) || cluster.firstIndex > (lost?.firstIndex ?? 0))
        throw new OutdatedError(`${addressOf(client)} has appeared with cluster ${cluster.id}`);
    }
  }

  #checkOwnReservation(): void {
    if (this.#isAborted || this.#own?.isClosed === true)
      throw new OutdatedError("this instance's reservation has ended");
  }

  async #waitUntil(endMs: number): Promise<void> {
    const { clock } = this.#dependencies;
    while (clock.nowMs() < endMs) {
      this.#checkOwnReservation();
      await sleep(clock, Math.min(POLL_MS, endMs - clock.nowMs()));
    }
  }

  #origin(): Omit<Origin, 'recoveredIndex'> {
    const { lost, missingVoters } = this.#plan;
    const missing = lost === undefined ? [] : missingVoters.map(({ client }) => ({ client, clusterId: lost.id }));
    return {
      kind: lost === undefined ? 'created' : 'replaced',
      atMs: Math.floor(this.#dependencies.clock.wallMs()),
      missingVoters: [...missing, ...(lost?.origin?.missingVoters ?? [])].slice(0, MAX_MISSING_VOTERS),
    };
  }
}
