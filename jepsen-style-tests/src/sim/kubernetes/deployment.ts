import { Fleet } from '../embedded/fleet.ts';
import type { Pod } from '../embedded/pod.ts';
import type { RunParts } from '../world/run.ts';
import { ApiServer } from './api.ts';
import { PodWorker, SESSION_TTL_MS, type Template } from './kubelet.ts';

const RECONCILE_US = 300_000;
/** The timeout for recovery. It allows for a cluster replacement that API errors interrupt several times. */
export const SLOW_RECOVERY_MS = 240_000;
export const MACHINES: readonly string[] = ['m1', 'm2', 'm3'];

/**
 * A model of a Kubernetes Deployment with `maxUnavailable: 0` on three machines. Its pods create and recover their
 * lockd cluster without a human operator.
 */
export class Deployment extends Fleet {
  protected override readonly keepsStoppedVoter: boolean = false;
  readonly api: ApiServer;
  /** Machines that cannot reach the API. */
  readonly offline: Set<string> = new Set();
  replicas = 0;
  template: Template;
  /** The deploy strategy: the `maxSurge` of a rolling update, or `Recreate`. */
  strategy: number | 'Recreate' = 1;
  /** The machines that get new pods. */
  schedulable: readonly string[] = MACHINES;
  #workers: PodWorker[] = [];
  #created = 0;
  /** Each machine has its own addresses, and reuses them soon. */
  readonly #addresses = new Map(MACHINES.map((machine) => [machine, { all: [] as string[], free: [] as string[] }]));

  constructor(seed: number, parts: RunParts) {
    super(seed, parts, { ttlMs: SESSION_TTL_MS, isInHistory: true });
    this.api = new ApiServer(parts, this.chance.split('api'));
    this.template = { peers: 'kubernetes', label: 'shop', shutdown: 'close', preStopMs: 0 };
    this.#reconcile();
  }

  /** The pods that the API server lists, or whose container is still running. */
  get workers(): readonly PodWorker[] {
    return this.#workers;
  }

  workerOf(pod: Pod): PodWorker {
    return this.#workers.find(({ container }) => container === pod) as PodWorker;
  }

  /** Changes the pod template, which starts a rollout. */
  apply(change: Partial<Template> = {}): void {
    this.template = { ...this.template, ...change };
  }

  override async scaleTo(count: number): Promise<void> {
    this.replicas = count;
    await this.rolledOut();
    await this.heal();
  }

  /** Waits until only the wanted pods exist, and all are ready. */
  rolledOut(): Promise<void> {
    return this.until('the rollout to end', SLOW_RECOVERY_MS, () => {
      const left = this.#workers.filter((worker) => worker.isRunning || this.api.get(worker.name)?.hasEnded === false);
      const isDone = (worker: PodWorker): boolean =>
        worker.isActive && worker.isReady && worker.isRunning && worker.template === this.template;
      return left.length === this.replicas && left.every(isDone);
    });
  }

  /** Cuts a machine off from the others, and with `isOffline` also from the API. */
  cutOff(machines: readonly string[], isOffline: boolean): void {
    const { internet, trace } = this.context;
    trace.event(
      this.world.nowUs,
      'step',
      'cuts off',
      () => `${machines.join()}${isOffline ? ', also from the API' : ''}`,
    );
    internet.isolate((host) => machines.some((machine) => host.startsWith(`${machine}-`)));
    for (const machine of isOffline ? machines : []) this.offline.add(machine);
  }

  mend(): void {
    this.context.internet.mendAll();
    this.offline.clear();
  }

  takeAddress(machine: string): string {
    const { all, free } = this.#addresses.get(machine) as { all: string[]; free: string[] };
    const reused = this.chance.oneIn(2) ? free.pop() : undefined;
    if (reused !== undefined) this.context.counters.add('address reused');
    else all.push(`${machine}-${all.length + 1}`);
    return reused ?? (all.at(-1) as string);
  }

  releaseAddress(machine: string, host: string): void {
    this.#addresses.get(machine)?.free.push(host);
  }

  #reconcile(): void {
    this.world.in(RECONCILE_US, () => this.#reconcile());
    if (this.api.isDown) return;
    this.#workers = this.#workers.filter((worker) => worker.isRunning || this.api.get(worker.name) !== undefined);
    const { replicas, strategy, template } = this;
    const active = this.#workers.filter(({ isActive }) => isActive);
    const fresh = active.filter((worker) => worker.template === template);
    const old = active.filter((worker) => worker.template !== template);
    for (const worker of this.#victims(fresh, fresh.length - replicas, active)) this.#delete(worker);
    if (strategy === 'Recreate') {
      for (const worker of old) this.#delete(worker);
      if (this.#workers.some((worker) => worker.template !== template && this.api.get(worker.name)?.hasEnded === false))
        return;
    } else {
      const unready = fresh.filter(({ isReady }) => !isReady).length;
      let ready = active.filter(({ isReady }) => isReady).length;
      for (const worker of this.#victims(old, active.length - replicas - unready, active))
        if (!worker.isReady || ready-- > replicas) this.#delete(worker);
    }
    const room = strategy === 'Recreate' ? replicas : replicas + strategy - active.length;
    for (let count = Math.min(room, replicas - fresh.length); count > 0; count--) this.#create();
  }

  /**
   * Chooses `count` pods as a ReplicaSet does: those that are not ready, then those on the machines with the most
   * `active` pods, then the newest on a logarithmic scale. It counts each machine's pods once, not after each choice, so
   * it can empty a machine.
   */
  #victims(pods: readonly PodWorker[], count: number, active: readonly PodWorker[]): PodWorker[] {
    if (count <= 0) return [];
    const load = ({ machine }: PodWorker): number => active.filter((each) => each.machine === machine).length;
    const age = (pod: PodWorker): number => Math.floor(Math.log2(1 + 1000 * (this.world.nowUs - pod.readinessSinceUs)));
    return this.chance
      .sample(pods, pods.length)
      .sort(
        (one, other) => Number(one.isReady) - Number(other.isReady) || load(other) - load(one) || age(one) - age(other),
      )
      .slice(0, count);
  }

  #delete(worker: PodWorker): void {
    this.context.trace.event(this.world.nowUs, worker.name, 'is deleted', () => `at ${worker.container?.host}`);
    worker.delete();
  }

  /** Creates a pod on the machine with the fewest pods, as anti-affinity would. */
  #create(): void {
    const name = `pod-${++this.#created}`;
    const load = (machine: string): number =>
      this.#workers.filter(
        (worker) => worker.machine === machine && worker.isActive && worker.template === this.template,
      ).length;
    const [machine] = this.chance
      .sample(this.schedulable, MACHINES.length)
      .sort((one, other) => load(one) - load(other));
    this.#workers.push(new PodWorker(name, machine as string, this.template, this, this.chance.split(name)));
  }
}
