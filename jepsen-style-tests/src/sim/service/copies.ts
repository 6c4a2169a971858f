import { type Message, type NodeId, type TraceEvent, votersOf } from '@lockd/raft';
import { LogStore, StorageError } from '@lockd/raft/node';
import { type Chance, diskOf, newDisk, type SimulatedDisk, SimulatedProcess } from '@lockd/raft/testing';
import { addressesOf, LATEST_LEVEL, openNode, type Party, silentLogger, startNode } from 'lockd/service';
import { SECOND_US } from '../raft/member-faults.ts';
import type { Drawn, FaultInjector } from '../world/fault-injector.ts';
import { Violation } from '../world/violation.ts';
import { CopyWitnesses } from './copy-witnesses.ts';
import type { NemesisContext, ServiceNode } from './service-node.ts';

/** A copy of an only voter takes its next log index from the wall clock, and refuses to serve in 1970. */
const WALL_OFFSET_MS = Date.UTC(2026, 9, 1);

/**
 * Copies the data directories of running members, and starts the copies on other hosts with the same names and
 * settings. The copies can reach the members, but no member connects to them. A copy must never participate, whatever
 * happens to the originals. The exception is a copy of an only voter that no witness contradicts.
 */
export class Copies {
  readonly #context: NemesisContext;
  readonly #injector: FaultInjector;
  readonly #founders: readonly NodeId[];
  #count = 0;

  constructor(context: NemesisContext, injector: FaultInjector, founders: readonly NodeId[]) {
    this.#context = context;
    this.#injector = injector;
    this.#founders = founders;
  }

  inject(nodes: readonly ServiceNode[], drawn: Drawn): void {
    const { chance } = drawn;
    // Skip nodes that have only the bootstrap entry: they have not voted or acknowledged anything that a copy could
    // contradict.
    const running = nodes.filter((node) => node.condition === 'serving' && node.durable.lastIndex > 1);
    if (running.length === 0) return;
    this.#injector.struck(drawn);
    for (const node of chance.oneIn(2) ? running : chance.sample(running, 1)) {
      const disk = this.#copyOf(node, chance);
      const witnesses = new CopyWitnesses(this.#context, node, nodes);
      this.#context.world.in(chance.between(1_000, 2 * SECOND_US), () => {
        if (!this.#injector.isOver) this.#run(node.id, disk, witnesses, chance);
      });
    }
  }

  #copyOf(node: ServiceNode, chance: Chance): SimulatedDisk {
    const { world, profile } = this.#context;
    const disk = newDisk(world, chance, () => profile.syncMinUs, `copy ${(this.#count += 1)}`);
    disk.copyFrom(node.disk);
    return disk;
  }

  #run(id: NodeId, disk: SimulatedDisk, witnesses: CopyWitnesses, chance: Chance): void {
    const { world } = this.#context;
    const process = new SimulatedProcess(`copy of ${id}`, world, { originMs: 0, ratePpm: 0 });
    const party: Party = { host: `${id}-copy-${(this.#count += 1)}`, process, usesPromises: false };
    this.#injector.log('starts', `a copy of ${id} on ${party.host}`);
    process.arrive(() => {
      world.touch();
      this.#open(id, party, disk, witnesses, chance).catch((error: unknown) => {
        if (!(error instanceof StorageError) || error.code === 'STORAGE_FORMAT_NEWER') world.fail(error);
      });
    });
    this.#injector.later(chance.between(SECOND_US, 15 * SECOND_US), () => this.#kill(party, disk));
  }

  #kill({ process }: Party, disk: SimulatedDisk): void {
    if (!process.isAlive) return;
    process.die();
    this.#context.internet.ended(process, 'closed');
    disk.kill();
  }

  async #open(id: NodeId, party: Party, disk: SimulatedDisk, witnesses: CopyWitnesses, chance: Chance): Promise<void> {
    const { world, internet, profile, counters } = this.#context;
    const { process } = party;
    const service = await openNode(
      internet,
      party,
      {
        name: id,
        initialCluster: addressesOf(this.#founders.includes(id) ? this.#founders : []),
        join: this.#founders.includes(id) ? undefined : addressesOf(this.#founders),
        electionTimeoutMs: profile.electionTimeoutMs,
        heartbeatMs: profile.heartbeatMs,
        snapshotMinBytes: profile.snapshotMinBytes,
      },
      {
        log: silentLogger,
        random: chance.below,
        storage: new LogStore(diskOf(process, disk.mount(), world), process.clock, {
          latestFormat: LATEST_LEVEL,
          newInstanceId: () => `copy-${chance.below(1_000_000_000)}`,
        }),
        newClusterId: () => `cluster-of-copies-${chance.below(1_000_000_000)}`,
        pid: 1,
        onFatal: (reason) => {
          this.#injector.log('hears', `that ${party.host} has ended: ${reason}`);
        },
        tuning: {
          raft: {
            trace: (event) => {
              if (!process.isAlive) return;
              this.#watch(party.host, event);
              if (!electsItself(id, event)) return;
              const objection = witnesses.objection();
              if (objection === undefined) counters.add('copy of an only voter served without a witness');
              else world.fail(new Violation('copies take no part', `${party.host} serves, although ${objection}`));
              // From here on it would break guarantees that exclude this case.
              world.in(0, () => this.#kill(party, disk));
            },
          },
        },
      },
      WALL_OFFSET_MS,
    );
    if (!process.isAlive) return;
    startNode(internet, party, service);
    witnesses.follow(process, service.driver.status().lastIndex);
    counters.add('copy of a directory started');
  }

  #watch(host: string, event: TraceEvent): void {
    if (event.type !== 'send' || !isCounted(event.message)) return;
    const { type, to, term } = event.message;
    this.#context.world.fail(
      new Violation('copies take no part', `${host} answers for the member: ${type} to ${to} in term ${term}`),
    );
  }
}

/** An only voter sends no message to become leader. */
function electsItself(id: NodeId, { type, state }: TraceEvent): boolean {
  return type === 'role' && state.role === 'candidate' && votersOf(state.configuration).every((voter) => voter === id);
}

/** Whether the message can count toward a quorum for an election, a commit or a read. */
function isCounted(message: Message): boolean {
  switch (message.type) {
    case 'vote-request':
      return !message.preVote;
    case 'vote-response':
      return message.granted;
    case 'append-response':
      return message.success;
    case 'heartbeat-response':
      return true;
    default:
      return false;
  }
}
