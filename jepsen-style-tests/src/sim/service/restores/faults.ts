import type { Chance } from '@lockd/raft/testing';
import type { Internet } from 'lockd/service';
import { SECOND_US } from '../../raft/member-faults.ts';
import type { Drawn, FaultInjector } from '../../world/fault-injector.ts';
import type { SimClient } from '../sim-client.ts';
import { StreamCuts } from '../stream-cuts.ts';
import type { Machine } from './machine.ts';

/** Faults that are injected before and after clusters are restored. */
export const RESTORE_FAULTS = [
  'node killed',
  'node without power',
  'node isolated',
  'node paused',
  'client cut off',
  'client connections closed',
  'client stalled beyond the TTL',
  'client killed',
] as const;

/** Carries out faults of machines and clients. */
export class RestoreFaults {
  readonly #internet: Internet;
  readonly #injector: FaultInjector;
  readonly #cuts: StreamCuts;
  readonly #machines: readonly Machine[];
  readonly #clients: readonly SimClient[];
  readonly #ttlMs: number;

  constructor(
    internet: Internet,
    injector: FaultInjector,
    machines: readonly Machine[],
    clients: readonly SimClient[],
    ttlMs: number,
  ) {
    this.#internet = internet;
    this.#injector = injector;
    this.#cuts = new StreamCuts(internet, injector);
    this.#machines = machines;
    this.#clients = clients;
    this.#ttlMs = ttlMs;
  }

  inject(drawn: Drawn): void {
    const { chance } = drawn;
    this.#injector.struck(drawn);
    const lastsUs = chance.pick([20_000, 300_000, SECOND_US, 4 * SECOND_US]);
    if (drawn.fault.startsWith('node')) this.#injectNode(drawn.fault, chance, lastsUs);
    else this.#injectClient(drawn.fault, chance, lastsUs);
  }

  /** Cuts a node off from the other nodes. These `clients` then reach only that node. */
  isolate({ id }: Machine, lastsUs: number, clients: readonly string[] = []): void {
    this.#cuts.between(
      [id, ...clients],
      this.#hosts.filter((other) => other !== id),
      'both',
      lastsUs,
    );
  }

  #injectNode(fault: string, chance: Chance, lastsUs: number): void {
    const leader = this.#machines.find(({ isLeader }) => isLeader);
    const machine = leader !== undefined && chance.oneIn(2) ? leader : chance.pick(this.#machines);
    if (fault === 'node paused') machine.stall(lastsUs);
    else if (fault === 'node isolated') this.isolate(machine, lastsUs);
    else {
      machine.end(fault === 'node without power');
      this.#injector.later(lastsUs, () => machine.start());
    }
  }

  #injectClient(fault: string, chance: Chance, lastsUs: number): void {
    const client = chance.pick(this.#clients);
    if (fault === 'client stalled beyond the TTL') client.stall(this.#ttlMs * chance.between(1_100, 2_000));
    else if (fault === 'client cut off') this.#cuts.between([client.host], this.#hosts, 'both', lastsUs);
    else if (fault === 'client killed') {
      client.crash(false);
      this.#injector.later(lastsUs, () => client.start());
    } else for (const id of this.#hosts) this.#internet.reset(client.host, id);
  }

  get #hosts(): readonly string[] {
    return this.#machines.map(({ id }) => id);
  }
}
