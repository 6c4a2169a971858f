import { type AdminAnswer, SUBPROTOCOL_JSON } from '@lockd/client/protocol';
import { LogStore } from '@lockd/raft/node';
import { Chance, diskOf, newDisk, type SimulatedDisk, SimulatedProcess } from '@lockd/raft/testing';
import { expect, vi } from 'vitest';
import { readDisk } from '../../../../src/backup/recovery-source.ts';
import { ControlConnection, type Dialer } from '../../../../src/embed/discovery/control-connection.ts';
import type { ControlOperation } from '../../../../src/embed/discovery/control-table.ts';
import { type InitRequest, type InitResult, initCluster } from '../../../../src/embed/discovery/init.ts';
import {
  addressOf,
  type ClusterRecord,
  isVoter,
  SUBPROTOCOL_CONTROL,
} from '../../../../src/embed/discovery/protocol.ts';
import type { Backup } from '../../../../src/embed/discovery/restore.ts';
import { type ListEnvironment, openListController } from '../../../../src/embed/worker-thread/list/list-platform.ts';
import { Controller, type ControllerEnvironment } from '../../../../src/embed/worker-thread/member/controller.ts';
import type { MemberRecord, MemberStore } from '../../../../src/embed/worker-thread/member/member.ts';
import { LATEST_LEVEL } from '../../../../src/lock-table/commands/levels.ts';
import type { Clock } from '../../../../src/support/clock.ts';
import { silentLogger } from '../../../../src/support/log.ts';
import { Internet, type Party } from '../../../../src/testing/internet.ts';
import { ClientClock } from '../../../../src/testing/sdk-parts.ts';
import { VirtualTime } from '../../../../src/testing/virtual-time.ts';
import { clientOf } from '../../kubernetes/examples.ts';

const LAN = { minDelayUs: 500, maxDelayUs: 500, retransmitPerMille: 0, extraDelayUs: 0 };

/** A data directory, which outlives its instance. */
export interface Volume {
  member?: { readonly record: MemberRecord; readonly disk: SimulatedDisk; isCopy?: boolean } | undefined;
  left?: Volume['member'];
  remembered?: ClusterRecord;
  freeBytes?: number;
}

export type Instance = Awaited<ReturnType<Fleet['start']>>;

/**
 * Real instances on a simulated network, disk and clock. Unlike the simulator, it does only what a test tells it to.
 */
export class Fleet {
  readonly time = new VirtualTime();
  readonly #chance = Chance.of(1, 'fleet');
  readonly internet = new Internet(this.time, this.#chance, LAN, { add() {} });
  /** The hosts that discovery returns. */
  readonly listed = new Set<string>();
  readonly blockedPeerPorts = new Set<string>();
  /** Names that resolve to another host. */
  readonly aliases = new Map<string, string>();
  /** The process warnings of the instances with `autoInit`. */
  readonly warnings: string[] = [];
  readonly #operator = this.#partyAt('operator');
  /** The option of the instances that start from now on. */
  minVoters: 1 | 3 | undefined;
  /** The output of the last `init`. */
  initLines: string[] = [];
  onInitLine: ((line: string) => void) | undefined;
  #ids = 0;

  /** Starts a cluster whose leader is the first host. Up to three of the hosts become voters. */
  async cluster<const Hosts extends readonly string[]>(...hosts: Hosts): Promise<{ [At in keyof Hosts]: Instance }> {
    const all: Instance[] = [];
    for (const host of hosts) {
      all.push(await this.start(host));
      if (all.length === 1) await this.init();
    }
    await this.ready(...all);
    if (all.length >= 3) await this.until(() => all.filter(({ report }) => isVoter(report())).length >= 3);
    return all as never;
  }

  /** Starts an instance with `autoInit`. */
  startListed(
    host: string,
    peers: readonly string[],
    volume: Volume = {},
    given: Partial<ListEnvironment> = {},
    more: Partial<ControllerEnvironment> = {},
  ): Promise<Instance> {
    const clients = peers.map(clientOf);
    const list: ListEnvironment = {
      id: peers.join(),
      clients,
      localClient: clientOf(host),
      sessionTtlMs: () => 0,
      warn: (code, message) => void this.warnings.push(`${code}: ${message}`),
      ...given,
    };
    const fixed = { discover: async () => clients, hasFixedPeers: true, ...more };
    this.minVoters = 3;
    return this.start(host, volume, fixed, (environment) => openListController(environment, list));
  }

  async start(
    host: string,
    volume: Volume = {},
    more: Partial<ControllerEnvironment> = {},
    open = (environment: ControllerEnvironment) => Controller.open(environment),
  ) {
    const party = this.#partyAt(host);
    const { clock, dial } = this.#dialerOf(party);
    const changes: string[] = [];
    const errors: string[] = [];
    const store = this.#mount(volume, party.process, changes, more.clusterLevel ?? LATEST_LEVEL);
    const environment: ControllerEnvironment = {
      client: clientOf(host),
      store,
      dial,
      discover: async () => [...this.listed].map(clientOf),
      newName: () => `${host}-${++this.#ids}`,
      isOtherMachine: (client) => client !== clientOf(host),
      initCommand: 'lockd init',
      node: {
        clock,
        log: { ...silentLogger, error: (message) => void errors.push(message) },
        random: this.#chance.below,
        dialPeer: (peer) => this.#dial(party, this.blockedPeerPorts.has(hostOf(peer)) ? 'firewall:1' : peer, ''),
        newClusterId: () => `cluster-${++this.#ids}`,
        failureDomain: host,
        minVoters: this.minVoters,
        pid: 1,
      },
      ...more,
    };
    const controller = await open(environment);
    const listening = { ...party, choose: (offered: readonly string[]) => offered[0] ?? '' };
    this.internet.listen(`${host}:7201`, { ...listening, onSocket: (socket) => controller.acceptPeer(socket) });
    this.internet.listen(`${host}:7101`, {
      ...listening,
      onSocket: (socket) => controller.acceptClient(socket, socket.protocol),
    });
    this.listed.add(host);
    void controller.run();
    const kill = (): void => {
      party.process.die();
      volume.member?.disk.kill();
      this.internet.ended(party.process, 'closed');
      this.listed.delete(host);
    };
    return {
      controller,
      environment,
      volume,
      store,
      changes,
      errors,
      kill,
      process: party.process,
      report: () => controller.report(),
    };
  }

  /** Copies a member's files. A node cannot tell a `clone` of the whole disk from the original. */
  copy({ member = expect.unreachable('no member') }: Volume, how: 'files' | 'clone'): Volume {
    const disk = this.#newDisk(how === 'clone' ? member.disk.identity : 'copy');
    disk.copyFrom(member.disk);
    return { member: { ...member, disk } };
  }

  partition(ones: readonly string[], others: readonly string[]): void {
    for (const one of ones)
      for (const other of others) {
        this.internet.cut(one, other);
        this.internet.cut(other, one);
      }
  }

  init(request: InitRequest = {}, hosts = [...this.listed], backup?: Backup): Promise<InitResult> {
    return this.finish(this.beginInit(request, hosts, backup), 150_000);
  }

  /** Like `init`, but the caller passes the time. */
  beginInit(request: InitRequest, hosts: readonly string[], backup?: Backup): Promise<InitResult> {
    const discover = async () => hosts.map(clientOf);
    this.initLines = [];
    const notify = (line: string): void => {
      this.initLines.push(line);
      this.onInitLine?.(line);
    };
    return initCluster(request, { ...this.#dialerOf(this.#operator), discover, notify, backup });
  }

  control(host: string): ControlConnection {
    return new ControlConnection(clientOf(host), this.#dialerOf(this.#operator));
  }

  ask(host: string, op: string, args: object = {}) {
    return this.finish(this.control(host).request(op as ControlOperation, args as never) as Promise<AdminAnswer>);
  }

  /** Sends messages as a client, and resolves to the replies. */
  async send(host: string, ...messages: unknown[][]): Promise<unknown[][]> {
    const socket = this.#dial(this.#operator, `${host}:7101`, SUBPROTOCOL_JSON);
    const replies: unknown[][] = [];
    socket.on('open', () => socket.send(JSON.stringify(messages)));
    socket.on('message', (frame: Buffer) => replies.push(...JSON.parse(frame.toString())));
    await this.time.pass(20);
    return replies;
  }

  ready(...instances: Instance[]): Promise<void> {
    return this.until(() => instances.every(({ report }) => report().state === 'ready'));
  }

  async until(isMet: () => boolean, withinMs = 15_000): Promise<void> {
    for (let passedMs = 0; passedMs < withinMs && !isMet(); passedMs += 50) await this.time.pass(50);
    if (!isMet()) throw new Error(`not within ${withinMs} ms: ${String(isMet)}`);
  }

  async finish<Result>(work: Promise<Result>, withinMs?: number): Promise<Result> {
    const settled = vi.fn<() => void>();
    void work.then(settled, settled);
    await this.until(() => settled.mock.calls.length > 0, withinMs);
    return work;
  }

  #partyAt(host: string): Party {
    return { host, process: new SimulatedProcess(host, this.time, { originMs: 0, ratePpm: 0 }), usesPromises: true };
  }

  #dial(from: Party, address: string, subprotocol: string) {
    const host = this.aliases.get(hostOf(address)) ?? hostOf(address);
    return this.internet.dial(from, host, address.replace(hostOf(address), host), [subprotocol]);
  }

  #dialerOf(party: Party): Dialer & { clock: Clock } {
    const clock = Object.assign(new ClientClock(this.time, party.process), {
      nowMs: () => party.process.nowMs(),
      wallMs: () => Date.UTC(2027, 0) + Math.floor(this.time.nowUs / 1000),
    });
    return { clock, dial: (client) => this.#dial(party, addressOf(client), SUBPROTOCOL_CONTROL) };
  }

  #newDisk(identity?: string): SimulatedDisk {
    return newDisk(this.time, this.#chance, () => 100, identity);
  }

  #mount(volume: Volume, process: SimulatedProcess, changes: string[], latestFormat: number): MemberStore {
    const member = () => volume.member ?? expect.unreachable('no member');
    const mounted = (disk = member().disk) => diskOf(process, disk.mount(), this.time);
    const options = { newInstanceId: () => `directory-${++this.#ids}`, latestFormat };
    const openLog = (disk?: SimulatedDisk) => new LogStore(mounted(disk), process.clock, options);
    const change = async (name: string, to: Volume): Promise<void> => {
      changes.push(name);
      Object.assign(volume, to);
    };
    return {
      path: '/data/member',
      read: async () => volume.member?.record,
      create: async (record, fill) => {
        const disk = this.#newDisk();
        await fill?.(openLog(disk));
        await change('create', { member: { record, disk } });
      },
      openLog,
      readLog: () => readDisk(mounted()),
      left: {
        keep: () => change('keep', { left: member(), member: undefined }),
        read: async () => volume.left && { cluster: volume.left.record.cluster, leftAtMs: Date.UTC(2026, 11, 29) },
        readLog: () => readDisk(mounted(volume.left?.disk)),
        discard: async () => void (volume.left = undefined),
      },
      prepareHistory: async () => {},
      setAside: () => change('set aside', { member: undefined }),
      discard: () => change('discard', { member: undefined }),
      isCopy: async () => member().isCopy === true,
      markCopy: () => change('mark as copy', { member: { ...member(), isCopy: true } }),
      readCluster: async () => volume.remembered,
      writeCluster: (remembered) => change('remember', { remembered }),
      freeBytes: async () => volume.freeBytes ?? Number.MAX_SAFE_INTEGER,
    };
  }
}

function hostOf(address: string): string {
  return address.replace(/:\d+$/, '');
}
