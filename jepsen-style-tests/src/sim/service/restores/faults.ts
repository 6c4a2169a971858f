import type { Chance } from '@lockd/raft/testing';
import type { Internet } from 'lockd/service';
import { SECOND_US } from '../../raft/member-faults.ts';
import type { Drawn, Strikes } from '../../world/strikes.ts';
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
  readonly #strikes: Strikes;
  readonly #cuts: StreamCuts;
  readonly #machines: readonly Machine[];
  readonly #clients: readonly SimClient[];
  readonly #ttlMs: number;

  constructor(
    internet: Internet,
    strikes: Strikes,
    machines: readonly Machine[],
    clients: readonly SimClient[],
    ttlMs: number,
  ) {
    this.#internet = internet;
    this.#strikes = strikes;
    this.#cuts = new StreamCuts(internet, strikes);
    this.#machines = machines;
    this.#clients = clients;
    this.#ttlMs = ttlMs;
  }

  strike(strike: Drawn): void {
    const { chance } = strike;
    this.#strikes.struck(strike);
    const lastsUs = chance.pick([20_000, 300_000, SECOND_US, 4 * SECOND_US]);
    if (strike.fault.startsWith('node')) this.#strikeNode(strike.fault, chance, lastsUs);
    else this.#strikeClient(strike.fault, chance, lastsUs);
  }

  #strikeNode(fault: string, chance: Chance, lastsUs: number): void {
    const leader = this.#machines.find(({ isLeader }) => isLeader);
    const machine = leader !== undefined && chance.oneIn(2) ? leader : chance.pick(this.#machines);
    if (fault === 'node paused') machine.stall(lastsUs);
    else if (fault === 'node isolated')
      this.#cuts.between(
        [machine.id],
        this.#hosts.filter((id) => id !== machine.id),
        'both',
        lastsUs,
      );
    else {
      machine.end(fault === 'node without power');
      this.#strikes.later(lastsUs, () => machine.start());
    }
  }

  #strikeClient(fault: string, chance: Chance, lastsUs: number): void {
    const client = chance.pick(this.#clients);
    if (fault === 'client stalled beyond the TTL') client.stall(this.#ttlMs * chance.between(1_100, 2_000));
    else if (fault === 'client cut off') this.#cuts.between([client.host], this.#hosts, 'both', lastsUs);
    else if (fault === 'client killed') {
      client.crash(false);
      this.#strikes.later(lastsUs, () => client.start());
    } else for (const id of this.#hosts) this.#internet.reset(client.host, id);
  }

  get #hosts(): readonly string[] {
    return this.#machines.map(({ id }) => id);
  }
}
