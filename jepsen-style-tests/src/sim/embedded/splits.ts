import type { Pod, PodContext } from './pod.ts';

const CHECK_US = 250_000;
/** How long two leaders that can reach each other may both serve. An instance probes the others every 10 s. */
const SPLIT_LIMIT_US = 25_000_000;
/** The time that an instance needs to connect to another one and get the response to a probe. */
const PROBE_US = 100_000;

/** Checks that two clusters, or two copies of one, do not both serve once they can detect each other. */
export class SplitMonitor {
  readonly #context: PodContext;
  readonly #pods: () => readonly Pod[];
  /** For each leader in a split brain: since when it has been able to reach the rival cluster. */
  #contactSinceUs = new Map<Pod, number>();
  /**
   * For each instance: the ids of old clusters that it must never lead, because at startup it could reach a cluster
   * that had replaced them.
   */
  readonly #knownReplaced = new WeakMap<Pod, readonly (string | null | undefined)[]>();

  constructor(context: PodContext, pods: () => readonly Pod[]) {
    this.#context = context;
    this.#pods = pods;
    this.#check();
  }

  /** Called when an instance gets its first discovery result, from which it decides whether to start its node. */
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
    // A node on a copied disk probes its peers once, and then starts. If that probe cannot reveal that the disk is a
    // copy, a split brain is unavoidable, so tell the checker to allow it.
    const isDetectable = before.some(
      ({ other, record: theirs }) =>
        theirs?.cluster.id === record?.cluster.id && (theirs?.name === record?.name || (!copy.isClone && other.leads)),
    );
    if (!isDetectable) judge.forked(!copy.wasOnlyVoter);
  }

  #reachable(pod: Pod): Pod[] {
    if (pod.isStalled) return [];
    return this.#pods().filter(
      (other) =>
        other !== pod &&
        other.controller !== undefined &&
        !other.isStalled &&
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
