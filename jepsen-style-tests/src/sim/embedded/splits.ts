import type { Pod, PodContext } from './pod.ts';

const CHECK_US = 250_000;
/** An instance with a leader probes the others every 10 s. */
const SPLIT_LIMIT_US = 25_000_000;
/** Enough for a connection and one request. */
const PROBE_US = 100_000;

/** Checks that two clusters, or two copies of one, do not both serve once they can detect each other. */
export class SplitMonitor {
  readonly #context: PodContext;
  readonly #pods: () => readonly Pod[];
  /** For each leader that conflicts with another one: since when it has been able to reach the other. */
  #contactSinceUs = new Map<Pod, number>();
  /** The clusters whose successor each instance could reach when it started. */
  readonly #knownReplaced = new WeakMap<Pod, readonly (string | null | undefined)[]>();

  constructor(context: PodContext, pods: () => readonly Pod[]) {
    this.#context = context;
    this.#pods = pods;
    this.#check();
  }

  /** Called with the first discovery answer of an instance, on which it decides whether to start its node. */
  onFirstAnswer(pod: Pod): void {
    const { world, judge } = this.#context;
    const { record, copy } = pod.volume;
    const before = this.#reachable(pod).map((other) => ({ other, record: other.volume.record }));
    world.in(PROBE_US, () => {
      const after = this.#reachable(pod);
      const seen = before.filter(({ other, record }) => after.includes(other) && record === other.volume.record);
      this.#knownReplaced.set(
        pod,
        seen.map((instance) => instance.record?.cluster.replaces),
      );
    });
    if (copy === undefined || !(copy.isClone || copy.wasOnlyVoter)) return;
    // The copy's node starts as soon as its probes have ended, so the exception must be decided now.
    const isDetectable = before.some(
      ({ other, record: theirs }) =>
        theirs?.cluster.id === record?.cluster.id && (theirs?.name === record?.name || (!copy.isClone && other.leads)),
    );
    if (!isDetectable) judge.forked();
  }

  #reachable(pod: Pod): Pod[] {
    if (pod.process.isStalled) return [];
    return this.#pods().filter(
      (other) =>
        other !== pod &&
        other.controller !== undefined &&
        !other.process.isStalled &&
        pod.discovered.includes(other.url) &&
        this.#context.internet.connects(pod.host, other.host),
    );
  }

  #check(): void {
    const { world, judge } = this.#context;
    const contactSinceUs = new Map<Pod, number>();
    for (const pod of this.#pods().filter(({ leads }) => leads)) {
      const cluster = judge.clusterOf(pod.volume.record?.cluster.id ?? '');
      if (cluster === undefined) continue;
      cluster.ledUs = world.nowUs;
      const { id, firstIndex } = cluster.record;
      if (this.#knownReplaced.get(pod)?.includes(id) === true)
        judge.fail('two clusters', `${pod.host} leads ${id}, although it could reach the successor when it started`);
      const rival = this.#reachable(pod).find(({ leads, volume: { record } }) =>
        leads ? (record?.cluster.firstIndex ?? 0) >= firstIndex : record?.cluster.replaces === id,
      );
      if (rival === undefined) continue;
      const sinceUs = this.#contactSinceUs.get(pod) ?? world.nowUs;
      contactSinceUs.set(pod, sinceUs);
      if (world.nowUs - sinceUs > SPLIT_LIMIT_US)
        judge.fail(
          'a split ends',
          `${pod.host} leads ${id} beside ${rival.host} of ${rival.volume.record?.cluster.id}, after ${SPLIT_LIMIT_US / 1e6} s of contact`,
        );
    }
    this.#contactSinceUs = contactSinceUs;
    world.in(CHECK_US, () => this.#check());
  }
}
