/**
 * `lockd/simulator`: what the simulator needs besides `lockd/service`. This entry point is not published, so it may
 * change.
 */

export { readDirectory } from './backup/recovery-source.ts';
export type * as MembershipPolicy from './cluster/autopilot-policy.ts';
export * as timing from './cluster/timing.ts';
export { Clustered } from './embed/app-thread/several-machines/clustered.ts';
export type { Election, HostedInstance, Machine } from './embed/app-thread/several-machines/machine.ts';
export { referenceInstance } from './embed/app-thread/shared-instance.ts';
export { LocalProcesses } from './embed/discovery/local-processes.ts';
export { type ClusterPeers, type Resolver } from './embed/discovery/locate.ts';
export type { Backup } from './embed/discovery/restore.ts';
export { connectTo } from './embed/embed.ts';
export { findOwnPod } from './embed/kubernetes/own-pod.ts';
export type { Pod, PodApi, PodListener, PodQuery } from './embed/kubernetes/pod.ts';
export { openListController } from './embed/worker-thread/list/list-platform.ts';
export { CrashWitness } from './embed/worker-thread/member/crash-witness.ts';
export { MemberDirectory } from './embed/worker-thread/member/member-directory.ts';
export { openPodController } from './embed/worker-thread/pod/pod-platform.ts';
export { chainFrom, explain } from './explain/lock-text.ts';
export type { KeyedAnswer } from './lock-table/state/sink.ts';
export { keyHashOf } from './requests/validation.ts';
export type { LifeSystem } from './storage/life.ts';
export { realClock } from './support/clock.ts';
