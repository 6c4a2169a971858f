import type { NodeId } from '@lockd/raft';
import { Chance, SimulatedProcess, type World } from '@lockd/raft/testing';
import { InitError, type InitRequest, type InitResult, Internet, initCluster } from 'lockd/service';
import { OneHistory } from '../service/restores/one-history.ts';
import type { RunParts } from '../world/run.ts';
import { Violation } from '../world/violation.ts';
import { Dns } from './dns.ts';
import { Judge } from './judge.ts';
import { clientUrlAt, dialerOf, POD_TTL_MS, Pod, type PodContext } from './pod.ts';
import { Volume } from './volume.ts';
import { Witness } from './witness.ts';

const STEP_MS = 25;
/** Longer than the handover, so that the lock survives a restart of all instances. */
const WITNESS_TTL_MS = 45_000;
const HEAL_MS = 25_000;

/** One run of `lockd init`. */
export interface InitRun {
  outcome: InitResult | InitError | undefined;
  /** The lines that it has printed. */
  readonly lines: string[];
  interrupt(): void;
}

/** The instances of an application, with an orchestrator and an operator that scenarios command. */
export class Fleet {
  readonly world: World;
  readonly chance: Chance;
  readonly context: PodContext;
  readonly witness: Witness;
  /** The running instances, oldest first. */
  pods: Pod[] = [];
  #freeHosts: string[] = [];
  #started = 0;
  #operators = 0;

  constructor(seed: number, parts: RunParts) {
    const { world, counters } = parts;
    const chance = Chance.of(seed, 'fleet');
    const shape = { minDelayUs: 50, maxDelayUs: chance.pick([300, 3000]), retransmitPerMille: 0, extraDelayUs: 0 };
    const internet = new Internet(world, chance.split('internet'), shape, counters);
    this.world = world;
    this.chance = chance;
    this.context = {
      ...parts,
      internet,
      dns: new Dns(world, chance.split('dns'), counters),
      judge: new Judge(parts),
      history: new OneHistory(world, counters, POD_TTL_MS),
      onExit: (pod) => {
        this.#freeHosts.push(pod.host);
        this.#publish(this.pods.filter((other) => other !== pod));
      },
    };
    const instances = (): string[] => this.pods.map(({ host }) => clientUrlAt(host));
    this.witness = new Witness('witness', { seed, world, counters, internet, ttlMs: WITNESS_TTL_MS, instances });
  }

  /** The cluster of the oldest instance. */
  get clusterId(): string {
    return this.pods[0]?.controller?.report().cluster?.id ?? '';
  }

  /** The running instances that vote. */
  get voters(): Pod[] {
    const voters = this.context.judge.configurationOf(this.clusterId)?.voters ?? [];
    return this.pods.filter(({ volume }) => voters.includes(volume.record?.name as NodeId));
  }

  /** Starts an instance, often at an address that another one has had. */
  start(volume?: Volume, hasLockd = true): Pod {
    const chance = this.chance.split(`pod ${++this.#started}`);
    const [reused] = this.chance.sample(this.#freeHosts, this.chance.below(2));
    if (reused !== undefined) this.context.counters.add('address reused');
    this.#freeHosts = this.#freeHosts.filter((host) => host !== reused);
    const disk = volume ?? new Volume(this.context, chance.split('volume'));
    const pod = new Pod(reused ?? `h${this.#started}`, disk, hasLockd, this.context, chance);
    this.#publish([...this.pods, pod]);
    return pod;
  }

  /** Starts or terminates instances until there are `count`, and waits until the cluster is healthy. */
  async scaleTo(count: number): Promise<void> {
    if (this.pods.length === count) return;
    while (this.pods.length < count) this.start();
    await this.terminate(this.chance.sample(this.pods, this.pods.length - count));
    await this.heal();
  }

  /** Sends SIGTERM to these instances within a moment, and waits until they have exited. */
  async terminate(pods: readonly Pod[]): Promise<void> {
    for (const pod of pods) this.world.in(this.chance.below(50_000), () => pod.terminate());
    // The handover times out only if no instance stays.
    const limitMs = pods.length < this.pods.length ? 8000 : 20_000;
    await this.until('the instances to exit', limitMs, () => pods.every(({ process }) => !process.isAlive));
  }

  /** Waits as a readiness probe on `cluster.settled()` does. */
  async settled(pod: Pod): Promise<string> {
    await this.until(`${pod.host} to settle`, 45_000, () => pod.state !== 'pending');
    return pod.state;
  }

  /** Waits until all instances are ready in one cluster, enough of them vote, and locks are granted. */
  async heal(): Promise<void> {
    const { judge } = this.context;
    const { witness } = this;
    const { grants } = witness;
    await this.until('the cluster to heal', HEAL_MS, () => {
      const { voters = [], outgoing = [] } = judge.configurationOf(this.clusterId) ?? {};
      const isComplete = voters.length === (this.pods.length < 3 ? 1 : 3) && this.voters.length === voters.length;
      if (!isComplete || outgoing.length > 0 || witness.grants === grants) return false;
      return this.pods.every((pod) => pod.state === 'ready' && pod.controller?.report().cluster?.id === this.clusterId);
    });
    judge.isLeaveAllowed = false;
  }

  /** Starts `lockd init` on an operator's machine. Its DNS answers may be stale, but are never partial. */
  beginInit(request: InitRequest): InitRun {
    const { world, trace, internet, dns } = this.context;
    const host = `op${++this.#operators}`;
    const process = new SimulatedProcess(host, world, { originMs: 0, ratePpm: 0 });
    const interrupt = (): void => {
      process.die();
      internet.ended(process, this.chance.oneIn(4) ? 'dark' : 'closed');
    };
    const run: InitRun = { outcome: undefined, lines: [], interrupt };
    const notify = (line: string): void => {
      run.lines.push(line);
      trace.event(world.nowUs, host, line);
    };
    const dialer = dialerOf(this.context, { host, process, usesPromises: true });
    const finish = (outcome: unknown): void => {
      if (outcome instanceof Error && !(outcome instanceof InitError)) world.fail(outcome);
      run.outcome = outcome as InitRun['outcome'];
      notify(outcome instanceof Error ? `lockd: ${outcome.message}` : 'lockd init has succeeded');
    };
    process.arrive(() => {
      world.touch();
      initCluster(request, { ...dialer, notify, discover: async () => dns.cached() }).then(finish, finish);
    });
    return run;
  }

  /** Runs `lockd init` until it succeeds, as an operator does whose DNS lags or whose last command was interrupted. */
  async init(request: InitRequest): Promise<InitResult> {
    for (let attempt = 1; ; attempt++) {
      const run = this.beginInit(request);
      await this.until('lockd init to end', 120_000, () => run.outcome !== undefined);
      if (!(run.outcome instanceof InitError)) return run.outcome as InitResult;
      if (attempt === 12) throw new Violation('init succeeds', run.outcome.message);
      // The successor of an interrupted command may be about to lead.
      await this.pass(1500);
    }
  }

  pass(ms: number): Promise<void> {
    return this.world.run(this.world.nowUs + 1000 * ms);
  }

  /** Lets time pass until `isDone`. Throws a violation after `limitMs`. */
  async until(what: string, limitMs: number, isDone: () => boolean): Promise<void> {
    for (let passedMs = 0; !isDone(); passedMs += STEP_MS) {
      if (passedMs >= limitMs)
        throw new Violation('no progress', `waited ${limitMs} ms for ${what}: ${this.#describe()}`);
      await this.pass(STEP_MS);
    }
  }

  #describe(): string {
    const states = this.pods.map((pod) => `${pod.host} is ${pod.state} (${pod.controller?.report().reason ?? '-'})`);
    return [...states, `${this.voters.length} of them vote`].join('; ');
  }

  #publish(pods: Pod[]): void {
    this.pods = pods;
    this.context.dns.publish(pods.map(({ host }) => clientUrlAt(host)));
  }
}
