import { connect, type LockClient, type Transport } from '@lockd/client';
import { SUBPROTOCOL_JSON } from '@lockd/client/protocol';
import { LogStore } from '@lockd/raft/node';
import { Chance, diskOf, newDisk, type SimulatedDisk, SimulatedProcess, World } from '@lockd/raft/testing';
import type { CrashProbe } from '../../src/crashes/crash-prober.ts';
import type { HistoryStore } from '../../src/diagnostics/history-lines.ts';
import { FIRST_INDEX_MIN, LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import type { LockTable } from '../../src/lock-table/lock-table.ts';
import { NodeService } from '../../src/node/node-service.ts';
import { silentLogger } from '../../src/support/log.ts';
import { Internet, type Party } from '../../src/testing/internet.ts';
import { ClientClock, clientRandom, simulatedTransport } from '../../src/testing/sdk-parts.ts';
import { addressesOf, clientUrlOf, startNode } from '../../src/testing/simulated-node.ts';
import type { Machine } from '../../src/this-machine/serving-record.ts';

const HOST = 'machine';
const AT_ONCE = { minDelayUs: 0, maxDelayUs: 0, retransmitPerMille: 0, extraDelayUs: 0 };

/** The process that hosts the node. */
export interface Host {
  readonly process: SimulatedProcess;
  service?: NodeService;
  table?: LockTable;
}

/**
 * One machine in virtual time: its clocks, a data directory, and the processes that use `embed({ peers: 'this-machine'
 * })`.
 */
export class SimulatedMachine {
  readonly world: World = new World();
  readonly disk: SimulatedDisk;
  /** The wall clock at the start of the simulation. */
  wallOriginMs = 1_800_000_000_000;
  /** Simulated time of the last boot, at which the uptime was 0. */
  bootMs = -3_600_000;
  boots = 0;
  home = 'home';
  /** Content of the file with the serving record. */
  record: string | undefined;
  historyStore: HistoryStore | undefined;
  /** If set, the next host trims its log as that of `'this-machine'` does, with these limits. */
  logLimits: { snapshotMinRecords: number; keepLogRecords: number } | undefined;
  crashProbeOf: ((host: SimulatedProcess) => CrashProbe) | undefined;
  canWrite = true;
  canRemove = true;
  /** Called whenever a serving node has applied entries. */
  onApplied: (table: LockTable) => void = () => {};
  readonly #chance: Chance;
  readonly #internet: Internet;
  readonly #isLinux: boolean;
  readonly #processes = new Set<SimulatedProcess>();
  /** Recent contents of the serving record's file. A power loss can restore any of them. */
  #versions: (string | undefined)[] = [];
  #started = 0;

  /** Systems other than Linux have no boot ID, and report the uptime in whole seconds. */
  constructor(seed: number, isLinux = true) {
    const chance = Chance.of(seed, 'machine');
    this.#chance = chance;
    this.#isLinux = isLinux;
    this.#internet = new Internet(this.world, chance.split('network'), AT_ONCE, { add: () => {} });
    this.disk = newDisk(this.world, chance.split('disk'), () => chance.between(100, 2000));
  }

  get recordVersions(): readonly (string | undefined)[] {
    return this.#versions;
  }

  /** Simulated real time, which no clock error affects. */
  get nowMs(): number {
    return this.world.nowUs / 1000;
  }

  pass(ms: number, isDone?: () => boolean): Promise<void> {
    return this.world.run(this.world.nowUs + Math.round(ms * 1000), isDone);
  }

  /** Lets time pass until `work` has settled, for at most a minute. */
  async finish<Value>(work: Promise<Value>): Promise<Value> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    work.then(settle, settle);
    await this.pass(60_000, () => isSettled);
    if (!isSettled) throw new Error('the work did not finish within a minute');
    return work;
  }

  startProcess(): SimulatedProcess {
    const process = new SimulatedProcess(`process ${++this.#started}`, this.world, { originMs: 0, ratePpm: 0 });
    this.#processes.add(process);
    return process;
  }

  /**
   * Starts a process with the node, and resolves when it listens. With `ignoresRecord`, the node neither reads nor
   * writes the serving record.
   */
  async startHost(ignoresRecord = false): Promise<Host> {
    const host: Host = { process: this.startProcess() };
    const { process } = host;
    const opening = NodeService.open(
      {
        name: HOST,
        dataDir: '/simulated',
        initialCluster: addressesOf([HOST]),
        join: undefined,
        electionTimeoutMs: 750,
        heartbeatMs: 150,
      },
      {
        log: silentLogger,
        clock: { ...process.clock, wallMs: () => this.wallOriginMs + Math.floor(this.nowMs) },
        random: this.#chance.below,
        storage: new LogStore(diskOf(process, this.disk.mount(), this.world), process.clock, {
          newInstanceId: () => 'directory',
          latestFormat: LATEST_LEVEL,
        }),
        dialPeer: () => {
          throw new Error('the only member has no peers');
        },
        newClusterId: () => 'cluster',
        tuning: { ...this.logLimits, firstIndex: () => ({ index: FIRST_INDEX_MIN + 1 }) },
        isSingleNode: this.logLimits !== undefined,
        pid: 0,
        historyStore: this.historyStore,
        machine: ignoresRecord ? undefined : this.#asMachine(),
        crashProbe: ignoresRecord ? undefined : this.crashProbeOf?.(process),
        onFatal: (reason) => this.world.fail(new Error(reason)),
        observe: (stateMachine, table) => {
          host.table = table;
          const apply = stateMachine.apply.bind(stateMachine);
          stateMachine.apply = (run) => {
            apply(run);
            if (host.service?.isServing === true) this.onApplied(table);
          };
          return stateMachine;
        },
      },
    );
    host.service = await this.finish(opening);
    startNode(this.#internet, partyOf(process), host.service);
    return host;
  }

  /** Connects the SDK. `onMessage` sees each message that it sends or receives. */
  connect(
    process: SimulatedProcess,
    sessionTtl: number,
    onMessage: (message: readonly unknown[], isSent: boolean) => void = () => {},
    life?: string,
  ): Promise<LockClient> {
    const sockets = simulatedTransport(this.#internet, partyOf(process), [SUBPROTOCOL_JSON]);
    const show = (frame: unknown, isSent: boolean): void => {
      for (const message of JSON.parse(String(frame)) as unknown[][]) onMessage(message, isSent);
    };
    const transport: Transport = {
      open(endpoint, handler) {
        const connection = sockets.open(endpoint, {
          onOpen: (subprotocol) => handler.onOpen(subprotocol),
          onClose: (reason) => handler.onClose(reason),
          onFrame(frame) {
            show(frame, false);
            handler.onFrame(frame);
          },
        });
        return {
          close: () => connection.close(),
          send(frame) {
            show(frame, true);
            connection.send(life ? String(frame).replace('["hello",{', `$&"life":"${life}",`) : frame);
          },
        };
      },
    };
    return connect({
      endpoints: [clientUrlOf(HOST)],
      transport,
      sessionTtl,
      clock: new ClientClock(this.world, process),
      random: clientRandom(this.#chance.split(process.name)),
    });
  }

  kill(process: SimulatedProcess): void {
    process.die();
    this.#processes.delete(process);
    this.#internet.ended(process, 'closed');
  }

  killHost({ process }: Host): void {
    this.kill(process);
    this.disk.kill();
  }

  /**
   * Suspends the machine: stops all processes and their monotonic clocks. With `stopsUptime`, the uptime stops too, as
   * in a paused virtual machine.
   */
  async sleep(ms: number, stopsUptime = false): Promise<void> {
    for (const process of this.#processes) process.suspend(ms * 1000);
    await this.pass(ms - 0.001);
    if (stopsUptime) this.bootMs += ms - 0.001;
  }

  /**
   * Cuts the power, and boots again after `offMs`. Unless `keepsRecord`, the serving record is then an earlier version,
   * and may be torn.
   */
  async reboot(offMs: number, keepsRecord = false): Promise<void> {
    for (const process of this.#processes) this.kill(process);
    this.disk.losePower();
    const chance = this.#chance;
    const [kept, other] = [chance.pick(this.#versions), chance.pick(this.#versions)];
    const cut = chance.below(kept?.length ?? 1);
    if (!keepsRecord) this.record = chance.oneIn(4) ? `${kept?.slice(0, cut) ?? ''}${other?.slice(cut) ?? ''}` : kept;
    this.#versions = [this.record];
    await this.pass(offMs);
    this.bootMs = this.nowMs;
    this.boots++;
  }

  #asMachine(): Machine {
    const resolutionMs = this.#isLinux ? 10 : 1000;
    const store = (text: string | undefined): void => {
      this.record = text;
      this.#versions = [...this.#versions.slice(-15), text];
    };
    return {
      home: () => this.home,
      bootId: this.#isLinux ? `boot ${this.boots}` : '',
      uptimeMs: () => Math.floor((this.nowMs - this.bootMs) / resolutionMs) * resolutionMs,
      uptimeResolutionMs: resolutionMs,
      readRecord: () => this.record,
      writeRecord: (text) => {
        if (!this.canWrite) throw new Error('ENOSPC');
        store(text + (this.record?.slice(text.length) ?? ''));
      },
      removeRecord: () => {
        if (!this.canRemove) throw new Error('EROFS');
        store(undefined);
      },
    };
  }
}

function partyOf(process: SimulatedProcess): Party {
  return { host: HOST, process, usesPromises: true };
}
