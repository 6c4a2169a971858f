import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isVoter, membersOf } from '@lockd/raft';
import { LogStore, StorageError } from '@lockd/raft/node';
import { type Chance, diskOf, SimulatedProcess, type World } from '@lockd/raft/testing';
import {
  type BackupHeader,
  BackupService,
  backupWithoutSecrets,
  beginCluster,
  type FrameSocket,
  firstIndex,
  type Internet,
  LATEST_LEVEL,
  livingPeers,
  type NewCluster,
  pauseAfter,
  type RecoverySource,
  readDisk,
  readSource,
  recoveredCluster,
  type ServiceEnvironment,
  writeBackup,
} from 'lockd/service';
import type { Trace } from '../../world/trace.ts';
import { Violation } from '../../world/violation.ts';
import type { Truth } from '../truth.ts';
import type { SurvivingLog } from './commit-book.ts';
import type { Machine, RunningNode } from './machine.ts';

/** The simulated operator abandons a step, such as a backup request, that takes longer than this. */
const TIMEOUT_US = 15_000_000;
/**
 * The simulation may set the operator's clock back, but keeps it at least this much later than the previous cluster's
 * bootstrap time.
 */
const CLOCK_MARGIN_MS = 1_000;
const HOUR_MS = 3_600_000;

type Answer = Awaited<NonNullable<ReturnType<BackupService['request']>>>;

/** A stopped machine whose disk is usable. */
export interface Survivor {
  /** What the product reads from the disk. */
  readonly source: RecoverySource;
  /** The entries on the disk, which only the checks use. */
  readonly log: SurvivingLog;
}

/** The rule of `docs/operate/recovery.md#choose-among-directories`. The best survivor comes first. */
export function byLastEntry({ source: one }: Survivor, { source: other }: Survivor): number {
  return other.term - one.term || other.index - one.index;
}

/** Does what `lockd backup`, `lockd recover --successor` and `lockd member promote` do, with the same code. */
export class Operator {
  readonly #world: World;
  readonly #trace: Trace;
  readonly #chance: Chance;
  readonly #machines: readonly Machine[];
  readonly #wallMs: () => number;
  readonly #highestToken: () => number;
  readonly #directory = mkdtempSync(join(tmpdir(), 'lockd-sim-'));
  readonly #backup = join(this.#directory, 'backup');
  readonly #process: SimulatedProcess;
  #hasBackup = false;
  /** The wall clock time at which the most recent cluster was bootstrapped. */
  #beganMs: number;
  #clusters = 1;

  constructor(
    world: World,
    trace: Trace,
    chance: Chance,
    machines: readonly Machine[],
    { wallMs, highestToken }: { readonly wallMs: () => number; readonly highestToken: () => number },
  ) {
    this.#world = world;
    this.#trace = trace;
    this.#chance = chance;
    this.#machines = machines;
    this.#wallMs = wallMs;
    this.#highestToken = highestToken;
    this.#beganMs = wallMs();
    this.#process = new SimulatedProcess('operator', world, { originMs: 0, ratePpm: 0 });
  }

  get hasBackup(): boolean {
    return this.#hasBackup;
  }

  /** Takes a new backup that includes the leader's last entry. Resolves to false if no node can provide one. */
  async backUp(): Promise<boolean> {
    const machines = this.#chance.sample(this.#machines, this.#machines.length);
    const atLeast = this.#lastIndex();
    if (atLeast === undefined) return false;
    for (const { id, running } of machines) {
      if (running === undefined || !(await this.#download(id, running, atLeast))) continue;
      this.#log('has a backup', `from ${id}`, atLeast);
      this.#hasBackup = true;
      return true;
    }
    return false;
  }

  readBackup(): Promise<RecoverySource> {
    return readSource(this.#backup);
  }

  /** Reads the data on the disk of a stopped machine. Undefined if it is unusable. */
  async readMachine({ disk }: Machine): Promise<RecoverySource | undefined> {
    const left = readDisk(diskOf(this.#process, disk.mount(), this.#world)).catch((error: unknown) => {
      if (error instanceof StorageError) return undefined;
      throw error;
    });
    const source = await this.#done(left);
    return source?.family === undefined ? undefined : source;
  }

  /** Reads the usable disks of these stopped machines. */
  async readSurvivors(machines: readonly Machine[]): Promise<Survivor[]> {
    const survivors: Survivor[] = [];
    for (const machine of machines) {
      const source = await this.readMachine(machine);
      if (source === undefined) continue;
      const disk = diskOf(this.#process, machine.disk.mount(), this.#world);
      const storage = new LogStore(disk, this.#process.clock, {
        latestFormat: LATEST_LEVEL,
        newInstanceId: () => `reader-of-${machine.id}`,
      });
      const log = await this.#done(storage.recover());
      if (log === undefined || 'damage' in log) throw new Violation('recovery', `${machine.id} is readable only once`);
      this.#log('verifies', `${machine.id}: last entry: term ${source.term}, index ${source.index}`, source.term);
      survivors.push({ source, log: { ...log, machine: machine.id } });
    }
    return survivors;
  }

  /**
   * Waits until all old leases have ended, and starts a successor of the lost cluster. `began` is called before its
   * first node starts. All machines get new disks.
   */
  async recover(source: RecoverySource, began: (cluster: NewCluster) => void): Promise<void> {
    const pauseUs = pauseAfter(source.table) * 1000;
    await this.#world.run(this.#world.nowUs + pauseUs);
    const cluster = this.#successorOf(source);
    const { index, founder } = cluster;
    for (const machine of this.#machines) {
      if (machine.id === founder) await this.#begin(machine, cluster);
      else machine.replaceDisk();
    }
    this.#log('bootstraps a cluster', `at ${index}, with entry ${source.index} of the last one`, index);
    began(cluster);
    for (const machine of this.#machines) {
      machine.putBack();
      const delayUs = machine.id === founder ? 0 : this.#chance.below(3_000_000);
      this.#world.in(delayUs, () => machine.start());
    }
  }

  /** Recovers the backup onto a new disk of one machine, without a pause, and leaves the other machines as they are. */
  async recoverOn(
    machine: Machine,
    flags: { readonly founder: string; readonly others: readonly string[]; readonly isSuccessor: boolean },
  ): Promise<NewCluster> {
    const source = await this.readBackup();
    const found = firstIndex({
      wallMs: this.#wallMs(),
      sourceIndex: source.index,
      writtenMs: undefined,
      above: undefined,
    });
    if ('problem' in found) throw new Violation('recovery', found.problem);
    this.#clusters += 1;
    const cluster = recoveredCluster(source, {
      ...flags,
      clusterId: `recovered-${this.#clusters}`,
      index: found.index,
    });
    await this.#begin(machine, cluster);
    this.#log('bootstraps a cluster', `on ${machine.id}, for ${flags.founder}`, found.index);
    return cluster;
  }

  /** Returns the names of the running nodes that would make `lockd recover` refuse the backup. */
  async livingPeers(internet: Internet): Promise<readonly string[]> {
    const { peerAddresses } = await this.readBackup();
    const party = { host: 'operator', process: this.#process, usesPromises: true };
    const dial = (address: string): FrameSocket =>
      internet.dial(party, address.slice(0, address.indexOf(':')), address);
    const network = { dial, speaksTls: async () => false, clock: this.#clockOf(this.#process) };
    const living = await this.#done(livingPeers([...peerAddresses], network));
    return (living ?? []).map(({ name }) => name);
  }

  /** Promotes a learner that has caught up, if there is one. */
  tend(): void {
    const leader = this.#machines.find(({ isLeader }) => isLeader)?.running;
    if (leader === undefined) return;
    leader.process.arrive(() => {
      const { driver } = leader.service;
      const { configuration } = driver.status();
      const learner = membersOf(configuration).find(
        (id) => !isVoter(configuration, id) && driver.progressOf(id)?.state === 'replicate',
      );
      if (learner !== undefined) driver.proposeConfiguration([{ type: 'add-voter', node: learner }]);
    });
  }

  /** Ends the operator's process and deletes the backup file. */
  leave(): void {
    this.#process.die();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  /**
   * Prepares the cluster that replaces the lost one. The operator's clock may be slightly behind. If it is far behind,
   * the operator passes `--above` with the highest fencing token that the applications have stored.
   */
  #successorOf(source: RecoverySource): NewCluster {
    const isFarBack = source.header === undefined && this.#chance.oneIn(3);
    const sinceMs = this.#wallMs() - this.#beganMs - CLOCK_MARGIN_MS;
    const backMs = isFarBack ? HOUR_MS : this.#chance.oneIn(2) ? 0 : this.#chance.below(Math.max(1, sinceMs));
    const begin = (clockBackMs: number): ReturnType<typeof firstIndex> =>
      firstIndex({
        wallMs: this.#wallMs() - clockBackMs,
        sourceIndex: source.index,
        writtenMs: source.header?.madeMs,
        above: isFarBack ? this.#highestToken() : undefined,
      });
    let found = begin(backMs);
    // If the recovery refuses to run because the operator's clock is behind, retry with the correct time.
    if ('problem' in found && !isFarBack) found = begin(0);
    if ('problem' in found) throw new Violation('recovery', found.problem);
    this.#beganMs = found.index / 1000;
    this.#clusters += 1;
    const [founder, ...others] = this.#chance.sample(this.#machines, this.#machines.length).map(({ id }) => id);
    return recoveredCluster(source, {
      clusterId: `recovered-${this.#clusters}`,
      index: found.index,
      founder: founder as string,
      others,
      isSuccessor: true,
    });
  }

  async #begin(machine: Machine, cluster: NewCluster): Promise<void> {
    const disk = diskOf(this.#process, machine.replaceDisk().mount(), this.#world);
    const storage = new LogStore(disk, this.#process.clock, {
      latestFormat: LATEST_LEVEL,
      newInstanceId: () => `founder-of-${cluster.index}`,
    });
    await this.#done(beginCluster(storage, cluster));
  }

  /** Wraps the clock of a simulated process, so that promises that its timers resolve run before time advances. */
  #clockOf({ clock }: SimulatedProcess): ServiceEnvironment['clock'] {
    return {
      nowMs: () => clock.nowMs(),
      after: (delayMs, callback) =>
        clock.after(delayMs, () => {
          callback();
          this.#world.touch();
        }),
      endOfTurn: (callback) => clock.endOfTurn(callback),
      wallMs: this.#wallMs,
    };
  }

  #lastIndex(): number | undefined {
    const statuses = this.#machines.flatMap(({ running }) => running?.service.driver.status() ?? []);
    // A paused leader does not know of its successor, but cannot respond either.
    const term = Math.max(...statuses.map((status) => status.term));
    return statuses.find((status) => status.term === term && status.role === 'leader' && status.isReady)?.lastIndex;
  }

  async #download(node: string, { process, storage, service }: RunningNode, atLeast: number): Promise<boolean> {
    const backups = new BackupService({
      self: node,
      version: 'simulated',
      clock: this.#clockOf(process),
      storage,
      driver: service.driver,
    });
    const ask = async (op: string, args: Readonly<Record<string, unknown>>): Promise<Answer | undefined> => {
      const answer = backups.request(op, args);
      return answer === undefined ? undefined : this.#done(answer);
    };
    const opened = await ask('backup-open', { atLeast });
    if (opened?.ok !== true) return false;
    const header = opened as unknown as BackupHeader & { readonly id: number };
    const chunks: Uint8Array[] = [];
    for (let offset = 0; offset < header.byteLength;) {
      const answer = await ask('backup-read', { id: header.id, offset });
      if (answer?.ok !== true) return false;
      const chunk = Buffer.from(String(answer['content']), 'base64');
      chunks.push(chunk);
      offset += chunk.length;
    }
    backups.stop();
    await writeBackup(
      this.#backup,
      backupWithoutSecrets(header, () => inOrder(chunks)),
    );
    return true;
  }

  /**
   * Lets time pass until `work` is done. Resolves to undefined if that takes too long, for example because the node has
   * ended.
   */
  async #done<Result>(work: Promise<Result>): Promise<Result | undefined> {
    let result: Result | undefined;
    let isDone = false;
    work.then(
      (value) => {
        result = value;
        isDone = true;
      },
      (error: unknown) => this.#world.fail(error),
    );
    await this.#world.run(this.#world.nowUs + TIMEOUT_US, () => isDone);
    return result;
  }

  #log(what: string, details: string, number: number): void {
    this.#trace.event(this.#world.nowUs, 'operator', what, () => details, number);
  }
}

/** Initializes a new checker with the cluster's initial state, and returns it. */
export function truthOf(cluster: NewCluster, truth: Truth): Truth {
  const reader = cluster.table.beginSnapshot();
  const writer = truth.table.beginRestore();
  for (let chunk = reader.next(); chunk !== undefined; chunk = reader.next()) writer.write(chunk);
  writer.finish();
  return truth;
}

async function* inOrder(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array, void, void> {
  yield* chunks;
}
