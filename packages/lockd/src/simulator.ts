/** `lockd/simulator`: what the simulator needs besides `lockd/service`. This entry point is not published, so it may change. */
export { findOwnPod } from './embed/kubernetes/own-pod.ts';
export type { Pod, PodApi, PodQuery } from './embed/kubernetes/pod.ts';
export { openPodController } from './embed/kubernetes/pod-platform.ts';
export { chainFrom, explain } from './support/lock-text.ts';
