/** What lockd reads from the Kubernetes API. */

export interface Pod {
  readonly name: string;
  readonly uid: string;
  /** The pod's primary IP address. Undefined until the pod has a network. */
  readonly ip: string | undefined;
  /** Name of the Kubernetes node. Undefined until the pod is scheduled. */
  readonly node: string | undefined;
  readonly labels: Readonly<Record<string, string>>;
  readonly createdMs: number;
  /**
   * Whether one of the pod's containers or sidecars has ever run. Ordinary init containers do not count. Never reverts.
   */
  readonly hasStarted: boolean;
  /** Whether the pod's phase is `Succeeded` or `Failed`. */
  readonly hasEnded: boolean;
  /** Whether the pod has a `deletionTimestamp`. */
  readonly isTerminating: boolean;
  /** The pod's `terminationGracePeriodSeconds`. */
  readonly gracePeriodSeconds: number;
}

/** Selects pods of the caller's namespace. Without fields, it selects all. */
export interface PodQuery {
  /** A label selector. */
  readonly selector?: string;
  readonly name?: string;
}

/** `pod` is undefined if the read has found none. `isDeleted` is set only if the watch has reported the deletion. */
export type PodListener = (pod: Pod | undefined, isDeleted: boolean) => void;

/** Read access to the pods of one namespace. Both methods settle within a bounded time, and may reject. */
export interface PodApi {
  /** Lists pods with a linearizable read: the result was complete and current at one instant during the call. */
  list(query: PodQuery): Promise<readonly Pod[]>;
  /**
   * Calls `onPod` with the result of a consistent read of the pod with this name, and then with every change. Resolves
   * when the watch has expired or was aborted.
   */
  watch(name: string, onPod: PodListener, signal: AbortSignal): Promise<void>;
}

/** The pod in which an instance runs, and the selector with which it finds the others. */
export interface PodIdentity {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  /** The label selector, in the canonical form that `parseSelector` returns. */
  readonly selector: string;
}

/** Whether a pod may run an instance, now or after a restart of its container. */
export function mayRun(pod: Pod): boolean {
  return pod.hasStarted && !pod.hasEnded;
}

/** Returns the addresses of the pods that may run an instance. Pods with `hostNetwork` may share one. */
export function addressesIn(pods: readonly Pod[]): string[] {
  return [...new Set(pods.flatMap((pod) => (mayRun(pod) ? (pod.ip ?? []) : [])))];
}

/** Returns `zone/node`, or only the node if the pod has no zone label. */
export function failureDomainOf({ node, labels }: Pod): string | undefined {
  const zone = labels['topology.kubernetes.io/zone'];
  return node === undefined || !zone ? node : `${zone}/${node}`;
}
