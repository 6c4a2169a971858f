import { type Chance, SimulatedProcess } from '@lockd/raft/testing';
import { type Controller, type HostedInstance, LATEST_LEVEL } from 'lockd/service';
import { Application } from './application.ts';
import { clientUrlAt, type PodSetup, type Surroundings } from './context.ts';
import { type InstanceConfiguration, type InstanceThread, startServer } from './instance-thread.ts';
import type { Volume } from './volume.ts';

export interface PodContext extends Surroundings {
  readonly onFirstAnswer: (pod: Pod) => void;
  readonly onExit: (pod: Pod) => void;
}

/** A simulated machine or container. Its processes share one instance, and it ends with the last of them. */
export class Pod {
  readonly host: string;
  /** The URL of the instance's client port. */
  readonly url: string;
  readonly volume: Volume;
  readonly domain: string | undefined;
  /** The highest cluster level that the instance supports. */
  readonly level: number;
  /** The running processes. */
  applications: readonly Application[] = [];
  thread: (InstanceThread & { readonly owner: Application }) | undefined;
  /** Set while the instance listens. */
  controller: Controller | undefined;
  isStopping = false;
  grants = 0;
  /** When the instance last started. */
  hostedUs = 0;
  exitedUs: number | undefined;
  /** The client URLs that the instance's last peer discovery returned. */
  discovered: readonly string[] = [];
  readonly #setup: PodSetup;
  readonly #context: PodContext;
  readonly #chance: Chance;

  constructor(setup: PodSetup, context: PodContext, chance: Chance) {
    this.host = setup.host;
    this.url = clientUrlAt(setup.host);
    this.volume = setup.volume;
    this.domain = setup.domain;
    this.level = setup.level ?? LATEST_LEVEL;
    this.#setup = setup;
    this.#context = context;
    this.#chance = chance;
    context.internet.lit(setup.host);
    for (let count = setup.processes ?? 1; count > 0; count--) this.addProcess();
  }

  get isAlive(): boolean {
    return this.applications.length > 0;
  }

  get isStalled(): boolean {
    return this.thread?.process.isStalled === true;
  }

  /** What `cluster.settled()` would resolve to now, in every process. */
  get state(): string {
    const state = this.controller?.report().state ?? 'pending';
    return state === 'ready' && !this.applications.every(({ hasSession }) => hasSession) ? 'pending' : state;
  }

  get reason(): string | undefined {
    return this.controller?.report().reason ?? undefined;
  }

  get leads(): boolean {
    return this.controller?.service?.driver.status().isReady === true;
  }

  isReadyIn(clusterId: string): boolean {
    return this.state === 'ready' && this.controller?.report().cluster?.id === clusterId;
  }

  /** Whether the last error of a process contains this text. */
  hasFailedWith(text: string): boolean {
    return this.applications.some(({ lastError }) => lastError.includes(text));
  }

  addProcess(): Application {
    const application: Application = new Application(this.#setup, this.#context, this.#chance, {
      directory: () => (this.thread === undefined ? 'free' : this.thread.server === undefined ? 'starting' : 'locked'),
      readDirectoryId: () => this.thread?.directoryId ?? '/',
      startInstance: (configuration) => this.#startThread(application, configuration),
      onGrant: () => {
        this.grants += 1;
        // A large table has rare snapshots. No copy could finish if the log were compacted every few seconds.
        if (this.#context.table.copyMs === 0 && this.#chance.oneIn(10))
          this.thread?.process.arrive(() => this.controller?.service?.driver.makeSnapshot());
      },
      exit: (how) => this.endProcess(application, how),
    });
    this.applications = [...this.applications, application];
    this.#log('starts');
    return application;
  }

  /**
   * Sends SIGTERM, on which each process calls `close()` and exits. With `killAfterMs`, it only calls `leave()`, and
   * continues using locks until it is killed.
   */
  terminate(killAfterMs?: number): void {
    const { world, judge } = this.#context;
    if (this.isStopping) return;
    this.#log('gets SIGTERM');
    this.isStopping = true;
    judge.mayShrink = true;
    if (killAfterMs !== undefined) world.in(1000 * killAfterMs, () => this.crash());
    for (const application of this.applications) application[killAfterMs === undefined ? 'close' : 'leave']();
  }

  stall(durationUs: number): void {
    for (const each of [...this.applications, this.thread]) each?.process.stall(durationUs);
  }

  /** Ends all processes. Half of the time the machine loses power too. */
  kill(): void {
    const isDark = this.#chance.oneIn(2);
    for (const each of this.applications) this.endProcess(each, isDark ? 'loses power' : 'is killed', isDark);
  }

  /** Ends all processes, while the machine continues running. */
  crash(): void {
    if (!this.isAlive) return;
    for (const each of this.applications) this.endProcess(each, 'is killed');
    this.#context.internet.lit(this.host);
  }

  endProcess(application: Application, how: string, isDark = false): void {
    if (!application.process.isAlive) return;
    const { internet, workloads, onExit } = this.#context;
    this.#log(how);
    this.applications = this.applications.filter((other) => other !== application);
    application.process.die();
    void workloads.remove(application.process);
    internet.ended(application.process, isDark ? 'dark' : 'closed');
    if (this.thread?.owner === application) this.#endThread(this.thread, isDark);
    if (this.isAlive) return;
    // Connections to the address of a deleted pod often time out instead of being refused.
    if (isDark || this.#chance.oneIn(2)) internet.wentDark(this.host);
    if (isDark) this.volume.sockets.reboot();
    this.exitedUs = this.#context.world.nowUs;
    onExit(this);
  }

  #endThread(thread: InstanceThread, isDark: boolean): void {
    thread.process.die();
    this.#context.internet.ended(thread.process, isDark ? 'dark' : 'closed');
    if (isDark) this.volume.disk?.losePower();
    else this.volume.disk?.kill();
    this.thread = this.controller = undefined;
  }

  async #startThread(owner: Application, configuration: InstanceConfiguration): Promise<HostedInstance> {
    const { world, counters, onFirstAnswer } = this.#context;
    const chance = this.#chance;
    const { host } = configuration.address;
    const process = new SimulatedProcess(this.host, world, { originMs: chance.below(1_000_000), ratePpm: 0 });
    const thread: Pod['thread'] = { owner, process, directoryId: `${chance.below(1_000_000)}@${host}` };
    const turnOf = (next: SimulatedProcess): Promise<void> =>
      new Promise((resolve) =>
        next.arrive(() => {
          world.touch();
          resolve();
        }),
      );
    const call = async <Result>(method: () => Result | Promise<Result>): Promise<Result> => {
      if (!process.isAlive) throw new Error('the instance has stopped');
      const result = await turnOf(process).then(method);
      return turnOf(owner.process).then(() => result);
    };
    this.thread = thread;
    this.hostedUs = world.nowUs;
    this.#log('hosts the instance', { host });
    if (host !== this.host) counters.add('address guessed wrongly');
    const { controller, processes } = await call(async () => {
      thread.server = await startServer(thread, configuration, this.#setup, {
        context: this.#context,
        chance,
        log: (message, fields) => process.isAlive && this.#log(message, fields),
        onDiscovery: (clients, isFirst) => {
          this.discovered = clients;
          if (isFirst) onFirstAnswer(this);
        },
      });
      this.controller = thread.server.controller;
      return thread.server;
    });
    let stopping: Promise<void> | undefined;
    return {
      // The simulated network stands in for the message port.
      connect: () => undefined,
      report: () => call(() => controller.report()),
      register: (isLeaving, isHurried) => call(() => processes.registerHost(isLeaving, isHurried)),
      isLastOfVoter: () => undefined,
      stop: () => (stopping ??= call(() => controller.stop()).then(() => this.#endThread(thread, false))),
    };
  }

  #log(what: string, fields?: object): void {
    const { world, trace } = this.#context;
    if (this.isAlive) trace.event(world.nowUs, this.host, what, fields && (() => JSON.stringify(fields)));
  }
}
