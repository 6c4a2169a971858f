import { type LockClient, LockdError } from '@lockd/client';
import { type Chance, SimulatedProcess } from '@lockd/raft/testing';
import { Controller, type Internet, type Party, SUBPROTOCOL_CONTROL } from 'lockd/service';
import { connectSimulated } from '../service/connect-simulated.ts';
import { ObservedMachine } from '../service/observed-machine.ts';
import { wallClockOf } from '../service/restores/machine.ts';
import type { OneHistory } from '../service/restores/one-history.ts';
import { workloadTime } from '../service/workload-time.ts';
import type { RunParts } from '../world/run.ts';
import type { Dns } from './dns.ts';
import type { Judge } from './judge.ts';
import type { Volume } from './volume.ts';

/** Short, so that the lock of a killed instance does not hold up the others for long. */
export const POD_TTL_MS = 3000;
const HANDOVER_MS = 10_000;

export interface PodContext extends RunParts {
  readonly internet: Internet;
  readonly dns: Dns;
  readonly judge: Judge;
  readonly history: OneHistory;
  readonly onExit: (pod: Pod) => void;
}

export function clientUrlAt(host: string): string {
  return `ws://${host}:7101`;
}

/** Returns the clock and the control connections of a process whose code waits for promises. */
export function dialerOf({ world, internet }: Pick<PodContext, 'world' | 'internet'>, party: Party) {
  const { clock } = party.process;
  const time = workloadTime(world, party.process, () => 1);
  return {
    clock: {
      ...clock,
      after: (ms: number, callback: () => void) => time.after(ms, callback),
      wallMs: wallClockOf(world),
    },
    dial: (client: string) => internet.dial(party, new URL(client).hostname, client, [SUBPROTOCOL_CONTROL]),
  };
}

/** One start of an application that embeds lockd, and competes for one lock. */
export class Pod {
  readonly host: string;
  readonly volume: Volume;
  readonly process: SimulatedProcess;
  controller: Controller | undefined;
  isStopping = false;
  readonly #context: PodContext;
  readonly #chance: Chance;
  #client: LockClient | undefined;

  /** Without `hasLockd`, the application is of an earlier release, and listens on no port. */
  constructor(host: string, volume: Volume, hasLockd: boolean, context: PodContext, chance: Chance) {
    const { world, internet } = context;
    this.host = host;
    this.volume = volume;
    this.#context = context;
    this.#chance = chance;
    this.process = new SimulatedProcess(host, world, { originMs: chance.below(1_000_000), ratePpm: 0 });
    internet.lit(host);
    this.#log('starts');
    if (!hasLockd) return;
    this.process.clock.after(chance.between(1, 300), () => {
      world.touch();
      this.#run().catch((error: unknown) => world.fail(error));
    });
  }

  /** What `cluster.settled()` would resolve to now. */
  get state(): string {
    const state = this.controller?.report().state ?? 'pending';
    return state === 'ready' && (this.#client?.session ?? 0) === 0 ? 'pending' : state;
  }

  /** Sends SIGTERM, on which the application calls `close()` and exits. */
  terminate(): void {
    const { world, judge } = this.#context;
    this.#log('gets SIGTERM');
    this.isStopping = true;
    judge.isLeaveAllowed = true;
    const close = async (): Promise<void> => {
      await Promise.all([this.controller?.leave(HANDOVER_MS), this.#client?.close()]);
      await this.controller?.stop();
      this.#end('exits', false);
    };
    this.process.arrive(() => {
      world.touch();
      close().catch((error: unknown) => world.fail(error));
    });
  }

  /** Ends the process. Half of the time its machine loses power too. */
  kill(): void {
    const isDark = this.#chance.oneIn(2);
    this.#end(isDark ? 'loses power' : 'is killed', isDark);
  }

  #end(what: string, isDark: boolean): void {
    if (!this.process.isAlive) return;
    const { internet, onExit } = this.#context;
    this.#log(what);
    this.process.die();
    internet.ended(this.process, isDark ? 'dark' : 'closed');
    // The address of a pod that is gone often answers nothing at all.
    if (isDark || this.#chance.oneIn(2)) internet.wentDark(this.host);
    if (isDark) this.volume.disk?.losePower();
    else this.volume.disk?.kill();
    onExit(this);
  }

  async #run(): Promise<void> {
    const { internet, dns, judge } = this.#context;
    const { host, process, volume } = this;
    const chance = this.#chance;
    const party = { host, process, usesPromises: true };
    const peerParty = { ...party, usesPromises: false };
    const { clock, dial } = dialerOf(this.#context, party);
    const log = (message: string, fields?: object): void => this.#log(message, fields);
    const controller = await Controller.open({
      client: clientUrlAt(host),
      store: volume.mount(process),
      dial,
      discover: async () => {
        await new Promise<void>((resolve) => clock.after(chance.between(1, 20), resolve));
        return dns.resolve();
      },
      newName: () => `${chance.below(1_000_000)}-${host}`,
      initCommand: 'lockd init',
      node: {
        log: { debug: () => {}, info: log, warn: log, error: log },
        clock,
        random: chance.below,
        dialPeer: (address) => internet.dial(peerParty, address.slice(0, address.indexOf(':')), address),
        newClusterId: () => `cluster-${chance.below(1_000_000_000)}`,
        pid: 1,
        firstIndexMin: 1,
        // Newcomers then get snapshots of every age.
        tuning: { keepLogBytes: chance.pick([0, 1000, 100_000]) },
        observe: (machine, table) =>
          new ObservedMachine(machine, table, judge.eventsOf(volume.record?.cluster.id ?? '')),
      },
    });
    this.controller = controller;
    internet.listen(`${host}:7201`, {
      ...peerParty,
      choose: () => '',
      onSocket: (peer) => controller.acceptPeer(peer),
    });
    internet.listen(clientUrlAt(host), {
      ...party,
      choose: (offered) => offered[0] ?? '',
      onSocket: (socket) => controller.acceptClient(socket, socket.protocol),
    });
    await Promise.all([controller.run(), this.#work()]);
  }

  async #work(): Promise<void> {
    const { world, history } = this.#context;
    const time = workloadTime(world, this.process, () => 1);
    const context = { ...this.#context, ttlMs: POD_TTL_MS, endpoints: [clientUrlAt(this.host)] };
    while (!this.isStopping) {
      try {
        this.#client ??= await connectSimulated(this.host, this.process, context, this.#chance, {});
        const lock = await this.#client.acquire('payroll', { wait: 1000 });
        history.granted(this.host, lock);
        if (this.#chance.oneIn(10)) this.controller?.service?.driver.makeSnapshot();
        await time.sleep(this.#chance.between(10, 200), lock.signal);
        await lock.release();
      } catch (error) {
        if (!(error instanceof LockdError)) throw error;
      }
      await time.sleep(this.#chance.between(500, 2500));
    }
  }

  #log(what: string, fields?: object): void {
    const { world, trace } = this.#context;
    if (this.process.isAlive) trace.event(world.nowUs, this.host, what, fields && (() => JSON.stringify(fields)));
  }
}
