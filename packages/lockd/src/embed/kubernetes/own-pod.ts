import type { Random } from '@lockd/raft';
import { ConfigurationError } from '../../config/config.ts';
import { type Clock, sleep } from '../../support/clock.ts';
import { mayRun, type Pod, type PodApi, type PodIdentity, type PodListener } from './pod.ts';
import { matchesSelector } from './selector.ts';

/** Delay between two watches of the pod. It doubles while watches fail or end at once. */
const MIN_REWATCH_MS = 500;
const MAX_REWATCH_MS = 8000;
/** A watch that stays open this long counts as healthy, and resets the backoff. */
const ESTABLISHED_MS = 5000;

/**
 * Resolves to this pod once the API shows it as started. No instance may run before that, because other pods ignore a
 * pod that has never started when they create a cluster. Rejects with a {@link ConfigurationError} if a retry will not
 * help.
 */
export async function findOwnPod(api: PodApi, self: PodIdentity): Promise<Pod & { readonly ip: string }> {
  const { name, uid, selector } = self;
  const isOwn = (pod: Pod): boolean => pod.uid === uid && !pod.hasEnded;
  const pod = (await api.list({ name, selector })).find(isOwn);
  if (pod === undefined) {
    const unmatched = (await api.list({ name })).find(isOwn);
    if (unmatched === undefined) throw new Error(`the Kubernetes API no longer lists the pod ${name} as running`);
    const labels = Object.entries(unmatched.labels).map(([key, value]) => `${key}=${value}`);
    throw new ConfigurationError(
      `the selector ${selector} does not match this pod, ${name} (its labels: ${labels.join(', ') || 'none'}). Add the label to the pod template, or correct \`peers\``,
    );
  }
  if (!mayRun(pod) || pod.ip === undefined)
    throw new Error(
      `the Kubernetes API does not show the pod ${name} as started yet. If this lasts, check that neither a postStart hook nor an init container waits for embed(). They run before any cluster can exist, so move their work into the main container`,
    );
  return { ...pod, ip: pod.ip };
}

export interface PodWatchDependencies {
  readonly api: PodApi;
  readonly self: PodIdentity;
  readonly clock: Pick<Clock, 'after'>;
  readonly random: Random;
  /** Called with the reason why the watch fails, and with undefined when it works again. */
  readonly onProblem: (problem: string | undefined) => void;
  /** Called after each update of the pod, with the reason why its instance must leave the cluster, or undefined. */
  readonly onRead: (reasonToLeave: string | undefined) => void;
}

/**
 * Watches this pod. Resolves to true when the watch reports its deletion, and to false when `signal` aborts. Only an
 * open watch can report the deletion, because the service account token ends with the pod.
 */
export async function watchOwnPod(
  { api, self, clock, random, onProblem, onRead }: PodWatchDependencies,
  signal: AbortSignal,
): Promise<boolean> {
  const { name, uid, selector } = self;
  const watching = new AbortController();
  signal.addEventListener('abort', () => watching.abort(), { once: true });
  let delayMs = MIN_REWATCH_MS;
  let cancelEstablished: (() => void) | undefined;
  const onPod: PodListener = (pod, isDeleted) => {
    if (watching.signal.aborted) return;
    if (pod?.uid !== uid) onRead('its pod is not listed');
    else if (isDeleted) return watching.abort();
    else if (pod.isTerminating || pod.hasEnded) onRead('its pod is being deleted');
    else onRead(matchesSelector(selector, pod.labels) ? undefined : 'its pod no longer matches the selector');
    cancelEstablished ??= clock.after(ESTABLISHED_MS, () => {
      delayMs = MIN_REWATCH_MS;
      onProblem(undefined);
    });
  };
  while (!signal.aborted) {
    // A failed watch does not mean that the pod is gone. In particular, a 401 may come from an expired token.
    const problem = await api.watch(name, onPod, watching.signal).then(
      () => undefined,
      (error: unknown) => (error as Error).message,
    );
    cancelEstablished?.();
    cancelEstablished = undefined;
    if (watching.signal.aborted) break;
    if (problem !== undefined) onProblem(problem);
    await sleep(clock, random(delayMs));
    delayMs = Math.min(MAX_REWATCH_MS, 2 * delayMs);
  }
  return !signal.aborted;
}
