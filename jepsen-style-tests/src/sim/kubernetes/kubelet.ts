import type { Chance, SimulatedProcess } from '@lockd/raft/testing';
import { findOwnPod, openPodController, type PodApi } from 'lockd/service';
import { clientUrlAt, type PodSetup } from '../embedded/context.ts';
import type { Fleet } from '../embedded/fleet.ts';
import type { Pod } from '../embedded/pod.ts';
import { Volume } from '../embedded/volume.ts';
import type { ApiServer } from './api.ts';

/**
 * The SDK's default `sessionTtl`, which the simulation's observer client uses. The pods report it as a TTL in use, as
 * they would if that client ran inside a pod.
 */
export const SESSION_TTL_MS = 15_000;
const GRACE_MS = 20_000;
const LABEL = 'lockd';

/** The pod template of a Deployment. */
export interface Template {
  readonly peers: 'kubernetes' | 'dns';
  /** The value of the pod label that the `peers` option selects. */
  readonly label: string;
  /** What the application does on SIGTERM. */
  readonly shutdown: 'close' | 'exit' | 'hang';
  readonly preStopMs: number;
  readonly startup?: PodSetup['startup'];
}

/** The parts of the simulated Kubernetes cluster that a kubelet uses. */
export interface KubeletContext extends Pick<Fleet, 'world' | 'context' | 'launch'> {
  readonly api: ApiServer;
  /** Machines that cannot reach the API. */
  readonly offline: ReadonlySet<string>;
  takeAddress(machine: string): string;
  releaseAddress(machine: string, host: string): void;
}

/**
 * Simulates how a kubelet runs one pod. It reports the pod's status changes to the API server with a delay, and only
 * while its machine can reach that server.
 */
export class PodWorker {
  readonly name: string;
  readonly machine: string;
  readonly template: Template;
  /** The most recently started container of this pod. */
  container: Pod | undefined;
  /** While true, the container exits at startup before it listens on any port. */
  isCrashLooping = false;
  /** The pod's readiness, as last reported to the API server. */
  isReady = false;
  /** When `isReady` last changed, or the pod was created. */
  readinessSinceUs: number;
  readonly #kubelet: KubeletContext;
  readonly #chance: Chance;
  readonly #volume: Volume;
  #host: string | undefined;
  #recordedIp: string | undefined;
  #hasSettled = false;
  #startAtUs: number | undefined;
  #phase: 'pending' | 'running' | 'stopping' | 'ended' = 'pending';
  #isFrozen = false;

  constructor(name: string, machine: string, template: Template, kubelet: KubeletContext, chance: Chance) {
    this.name = name;
    this.machine = machine;
    this.template = template;
    this.#kubelet = kubelet;
    this.#chance = chance;
    this.readinessSinceUs = kubelet.world.nowUs;
    this.#volume = new Volume(kubelet.context, chance.split('volume'));
    kubelet.api.create({
      name,
      uid: `uid-${name}`,
      ip: undefined,
      node: machine,
      labels: { [LABEL]: template.label },
      createdMs: 1000 * Math.floor(kubelet.world.nowUs / 1_000_000),
      hasStarted: false,
      hasEnded: false,
      isTerminating: false,
      gracePeriodSeconds: GRACE_MS / 1000,
    });
    this.#syncLater();
  }

  get isRunning(): boolean {
    return this.container?.isAlive === true;
  }

  /** Whether the Deployment counts this pod as a replica. */
  get isActive(): boolean {
    const pod = this.#kubelet.api.get(this.name);
    return pod !== undefined && !pod.isTerminating && !pod.hasEnded;
  }

  delete(): void {
    this.#kubelet.context.judge.mayShrink = true;
    this.#kubelet.api.update(this.name, { isTerminating: true });
  }

  /** Ends the pod at once, as an eviction by the kubelet does. The API lists it as `Failed`. */
  evict(): void {
    this.container?.crash();
    this.#end();
  }

  /** Removes the pod from the API server. Its kubelet does nothing for `frozenMs`, so the container keeps running. */
  forceDelete(frozenMs: number): void {
    const { api, world, context } = this.#kubelet;
    context.judge.mayShrink = true;
    api.remove(this.name);
    this.#isFrozen = true;
    world.in(1000 * frozenMs, () => {
      this.#isFrozen = false;
    });
  }

  #syncLater(): void {
    this.#kubelet.world.in(this.#chance.between(20_000, 700_000), () => this.#sync());
  }

  #sync(): void {
    const { api, offline, world } = this.#kubelet;
    const isConnected = !api.isDown && !offline.has(this.machine) && !this.#isFrozen;
    const listed = api.get(this.name);
    const isDeleted = isConnected && listed?.isTerminating !== false;
    this.#hasSettled = this.isRunning && (this.#hasSettled || this.container?.state !== 'pending');
    if (isConnected) this.#report();
    if (this.#phase === 'ended') {
      if (isDeleted) return api.remove(this.name);
    } else if (this.#phase === 'stopping' || isDeleted) {
      if (!this.isRunning) this.#end();
      else if (this.#phase !== 'stopping') this.#stop();
    } else if (!this.isRunning && (isConnected || this.#phase === 'running')) {
      // A kubelet restarts a crashed container even if it cannot reach the API server.
      this.#startAtUs ??=
        world.nowUs + 1000 * this.#chance.pick(this.#phase === 'pending' ? [0, 0, 2000] : [0, 1000, 4000]);
      if (world.nowUs >= this.#startAtUs) this.#start();
    }
    this.#syncLater();
  }

  #report(): void {
    const { api, world } = this.#kubelet;
    const status = { ip: this.#host, hasStarted: this.#host !== undefined, hasEnded: this.#phase === 'ended' };
    const listed = api.get(this.name);
    if (this.isReady !== this.#hasSettled) this.readinessSinceUs = world.nowUs;
    this.isReady = this.#hasSettled;
    if (listed?.hasStarted !== status.hasStarted || listed.hasEnded !== status.hasEnded) api.update(this.name, status);
  }

  #start(): void {
    const kubelet = this.#kubelet;
    const host = (this.#host ??= kubelet.takeAddress(this.machine));
    this.#phase = 'running';
    this.#startAtUs = undefined;
    kubelet.context.internet.lit(host);
    if (this.isCrashLooping) return;
    const setup = this.template.peers === 'dns' ? undefined : this.#setup();
    this.container = kubelet.launch(
      { host, volume: this.#volume, domain: this.machine, ...setup },
      this.#chance.split(`${kubelet.world.nowUs}`),
    );
  }

  #setup(): Partial<PodSetup> {
    const { api: server, offline } = this.#kubelet;
    const { name, machine, template } = this;
    const apiOf = (process: SimulatedProcess): PodApi =>
      server.clientFor({ process, pod: name, isConnected: () => !offline.has(machine) });
    const identity = { namespace: 'shop', name, uid: `uid-${name}`, selector: `${LABEL}=${template.label}` };
    const pod = { identity, clientOf: clientUrlAt, sessionTtlMs: () => SESSION_TTL_MS, warn() {} };
    return {
      startup: template.startup,
      inPod: (process) => ({
        failureDomain: machine,
        // Like pod.json, the address outlasts the process.
        locate: async () => (this.#recordedIp ??= (await findOwnPod(apiOf(process), identity)).ip),
      }),
      open: (environment, process) => openPodController(environment, { ...pod, api: apiOf(process) }),
    };
  }

  #stop(): void {
    const { world, context } = this.#kubelet;
    const { container, template } = this;
    this.#phase = 'stopping';
    world.in(1000 * template.preStopMs, () => {
      if (template.shutdown === 'exit') container?.crash();
      else container?.terminate(template.shutdown === 'hang' ? 3000 : undefined);
    });
    world.in(1000 * GRACE_MS, () => container?.crash());
    context.counters.add(`shutdown: ${template.shutdown}`);
  }

  /** Ends the pod. Its address can be reused at once, before the API server learns that the pod has ended. */
  #end(): void {
    if (this.#phase !== 'ended' && this.#host !== undefined) this.#kubelet.releaseAddress(this.machine, this.#host);
    this.#phase = 'ended';
  }
}
