import type { LockClient } from '@lockd/client';
import { EMBEDDING } from '@lockd/client/node';
import { type Chance, SimulatedProcess } from '@lockd/raft/testing';
import {
  Clustered,
  Controller,
  type Election,
  type HostedInstance,
  type Machine,
  type MemberStore,
  simulatedTransport,
} from 'lockd/service';
import { type ControllerEnvironment, clientUrlAt, dialerOf, PORT } from '../sim/embedded/context.ts';
import { type InstanceConfiguration, startServer } from '../sim/embedded/instance-thread.ts';
import type { Volume } from '../sim/embedded/volume.ts';
import type { Stage } from './stage.ts';
import { Workload } from './workload.ts';

const HANDOVER_MS = 8000;
/** The time from SIGTERM to SIGKILL, as in Docker. */
const GRACE_MS = 10_000;

/** One process that embeds lockd. It replaces the simulator's `Pod`, whose application differs between versions. */
export class Instance {
  readonly host: string;
  readonly url: string;
  readonly volume: Volume;
  readonly process: SimulatedProcess;
  readonly workload: Workload;
  controller: Controller | undefined;
  readonly #stage: Stage;
  readonly #chance: Chance;
  #started: { readonly clustered: Clustered; readonly client: LockClient } | undefined;

  constructor(stage: Stage, host: string, volume: Volume, chance: Chance) {
    this.host = host;
    this.url = clientUrlAt(host);
    this.volume = volume;
    this.process = new SimulatedProcess(host, stage.context.world, { originMs: 0, ratePpm: 0 });
    this.workload = new Workload(stage, host, this.process, chance.split('workload'));
    this.#stage = stage;
    this.#chance = chance;
    stage.context.internet.lit(host);
    stage.after(chance.below(300), () => this.#embed());
  }

  /** Takes the steps of `close()`, and exits. */
  close(): void {
    if (!this.process.isAlive) return;
    this.workload.stop();
    this.#stage.after(GRACE_MS, () => this.#exit());
    this.#stage.after(this.#chance.below(50), async () => {
      this.#started?.clustered.leave(HANDOVER_MS);
      await this.#started?.client.close();
      await this.#started?.clustered.stop();
      this.#exit();
    });
  }

  crash(): void {
    this.#stage.awaitLockOf(this.workload);
    this.#exit();
  }

  cutOff(): void {
    this.#stage.awaitLockOf(this.workload);
    this.workload.stop();
    this.#stage.context.internet.isolate([this.host]);
  }

  #exit(): void {
    if (!this.process.isAlive) return;
    this.#stage.log(this.host, 'ends');
    this.workload.stop();
    this.process.die();
    this.#stage.context.internet.ended(this.process, 'closed');
    this.volume.disk?.kill();
  }

  async #embed(): Promise<void> {
    const firstWait = this.#stage.beginWait('firstLock');
    const peers = { type: 'dns', name: 'shop' } as const;
    const unset = { secrets: [], advertise: undefined, log: undefined };
    const node = { failureDomain: undefined, minVoters: undefined };
    const settings = {
      ...unset,
      peers,
      node,
      dataDir: '/',
      isDataDirGiven: true,
      isPortGiven: true,
      host: this.host,
      port: PORT,
    };
    const clustered = await Clustered.start(settings, peers, this.#machine());
    const { transport } = clustered.target;
    const call = { name: 'embed', embedding: transport[EMBEDDING] };
    this.#started = { clustered, client: await this.workload.start(firstWait, clustered.target, call) };
  }

  #machine(): Machine {
    const { context } = this.#stage;
    const party = { host: this.host, process: this.process, usesPromises: true };
    return {
      ...dialerOf(context, party),
      resolver: context.internet.resolverOf(this.host),
      sockets: simulatedTransport(context.internet, party, ['lockd.v1.msgpack']),
      pod: undefined,
      election: unopposed,
      startInstance: (configuration) => this.#serve(configuration),
      readDirectoryId: () => this.host,
      scrape: () => Promise.reject(new Error('the simulated network has no HTTP')),
      keptAlive: (work) => work,
      warnAtExit: () => () => {},
      warn: (code, message) => this.#stage.log(this.host, `${code}: ${message}`),
    };
  }

  async #serve(configuration: InstanceConfiguration): Promise<HostedInstance> {
    const { host, process, volume } = this;
    const stage = this.#stage;
    // Undo the simulator's random tuning and DNS faults, which would differ between versions, and its costly checks.
    const open = ({ node, store, ...environment }: ControllerEnvironment): Promise<Controller> =>
      Controller.open({
        ...environment,
        store: behindPool(store, volume),
        discover: async () => stage.urls,
        node: { ...node, tuning: {}, observe: (machine) => machine },
      });
    const log = (message: string, fields?: object): void => stage.log(host, message, fields);
    const parts = { context: stage.context, chance: this.#chance.split('node'), log, onDiscovery() {} };
    const thread = { process, directoryId: host };
    const { controller, processes } = await startServer(thread, configuration, { host, volume, open }, parts);
    this.controller = controller;
    let stopping: Promise<void> | undefined;
    return {
      connect: () => undefined,
      report: async () => controller.report(),
      register: async (isLeaving, isHurried) => processes.registerHost(isLeaving, isHurried),
      isLastOfVoter: () => undefined,
      stop: () => (stopping ??= controller.stop()),
    };
  }
}

/** The election of a host among the processes of a machine that has only one. */
function unopposed(start: () => Promise<HostedInstance>): Election {
  let starting: Promise<HostedInstance> | undefined;
  const election = {
    server: undefined as HostedInstance | undefined,
    failure: undefined,
    async findOrHost() {
      election.server = await (starting ??= start());
    },
    resign: (): HostedInstance | undefined => election.server,
    async stop() {},
  };
  return election;
}

/** Makes the changes of a member's directory wait for a full pool, as the operations on its log do. */
function behindPool(store: MemberStore, volume: Volume): MemberStore {
  const queued =
    <Args extends unknown[]>(change: (...args: Args) => Promise<void>) =>
    async (...args: Args): Promise<void> => {
      await volume.disk?.freeThread();
      await change(...args);
    };
  const { left } = store;
  return {
    ...store,
    create: queued(store.create.bind(store)),
    setAside: queued(store.setAside.bind(store)),
    discard: queued(store.discard.bind(store)),
    ...(left && { left: { ...left, keep: queued(left.keep.bind(left)) } }),
  };
}
