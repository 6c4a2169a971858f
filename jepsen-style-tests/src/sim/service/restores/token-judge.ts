import type { World } from '@lockd/raft/testing';
import type { WorkerReport } from '../../../workload/messages.ts';
import { Violation } from '../../world/violation.ts';

/** Checks every token that clients receive. Each must be larger than every token that an earlier cluster issued. */
export class TokenJudge {
  readonly #world: World;
  #highest = 0;
  /** The highest token that clients received before the current cluster began. */
  #floor = 0;
  /** When each client last received a grant. */
  readonly #notifiedUs = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
  }

  /** The highest token that any client has received. */
  get highest(): number {
    return this.#highest;
  }

  /** Records that a new cluster has replaced the old one. Its tokens must exceed all tokens seen so far. */
  clusterBegan(): void {
    this.#floor = this.#highest;
  }

  told(client: string, token: number): void {
    if (token <= this.#floor)
      throw new Violation(
        'a token went back',
        `${client} is given token ${token}, and an earlier cluster has given out ${this.#floor}`,
      );
    this.#highest = Math.max(this.#highest, token);
    this.#notifiedUs.set(client, this.#world.nowUs);
  }

  /** Checks the fencing token in a client's report of a successful acquire or upgrade. Ignores other reports. */
  take(client: string, report: WorkerReport): void {
    if (report.type !== 'line' || report.line.result !== 'ok' || report.line.token === null) return;
    if (report.line.op === 'acquire' || report.line.op === 'upgrade') this.told(client, report.line.token);
  }

  /** Whether the client was given a lock at this time or later. */
  hasServed(client: string, sinceUs: number): boolean {
    return (this.#notifiedUs.get(client) ?? -1) >= sinceUs;
  }
}
