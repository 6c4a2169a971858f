import type { TestCluster } from 'lockd/testing';
import { setUp } from '../schedule/schedule-fixture.ts';

/** Records what a provider sees. A call goes on there even if its caller has crashed. */
class Provider {
  readonly arrivals: number[] = [];
  /** For each arrival. */
  readonly costs: number[] = [];
  mostAtOnce = 0;
  readonly #cluster: TestCluster;
  #running = 0;

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
  }

  async call(ms: number, travelMs = 0, cost = 1): Promise<void> {
    if (travelMs > 0) await this.#cluster.sleep(travelMs);
    this.costs[this.arrivals.push(this.#cluster.date.getTime()) - 1] = cost;
    this.mostAtOnce = Math.max(this.mostAtOnce, ++this.#running);
    await this.#cluster.sleep(ms);
    this.#running--;
  }

  costIn(fromMs: number, ms: number): number {
    return this.arrivals.reduce((sum, at, n) => sum + (at >= fromMs && at < fromMs + ms ? this.costs[n]! : 0), 0);
  }

  mostIn(perMs: number): number {
    return Math.max(...this.arrivals.map((from) => this.costIn(from, perMs)));
  }

  /** The share of the rate that the calls have used. */
  use(rate: number, perMs: number): number {
    const spans = this.arrivals.slice(rate).map((ms, at) => ms - (this.arrivals[at] as number));
    return (perMs * spans.length) / spans.reduce((sum, ms) => sum + ms);
  }
}

export async function open() {
  const scene = await setUp();
  return { ...scene, api: new Provider(scene.cluster) };
}
