/** `lockd/simulator`: what the simulator needs besides `lockd/service`. This entry point is not published, so it may change. */

export { Clustered } from './embed/clustered.ts';
export { LocalProcesses } from './embed/discovery/local-processes.ts';
export { findOwnPod } from './embed/kubernetes/own-pod.ts';
export type { Pod, PodApi, PodListener, PodQuery } from './embed/kubernetes/pod.ts';
export { openPodController } from './embed/kubernetes/pod-platform.ts';
export { type ClusterPeers, type Resolver } from './embed/locate.ts';
export type { Election, HostedInstance, Machine } from './embed/machine.ts';
export { chainFrom, explain } from './support/lock-text.ts';
