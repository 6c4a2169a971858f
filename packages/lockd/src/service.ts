/**
 * `lockd/service`: what the simulator needs, such as a node without listeners or a data directory, and the simulated
 * network. This entry point is not published, so it may change.
 */

export { type BackupHeader, writeBackup } from './backup/backup-file.ts';
export { BackupService } from './backup/backup-service.ts';
export { firstIndex, firstIndexAt } from './backup/first-index.ts';
export { livingPeers } from './backup/living-peers.ts';
export { beginCluster, type NewCluster, recoveredCluster } from './backup/new-cluster.ts';
export { pauseAfter } from './backup/pause.ts';
export { type RecoverySource, readDirectory, readDisk, readSource } from './backup/recovery-source.ts';
export { backupWithoutSecrets } from './backup/secrets.ts';
export type * as MembershipPolicy from './cluster/autopilot-policy.ts';
export * as timing from './cluster/timing.ts';
export { CrashWitness } from './crashes/crash-witness.ts';
export type { LifeSystem } from './crashes/life.ts';
export { Clustered } from './embed/app-thread/several-machines/clustered.ts';
export type { Election, HostedInstance, Machine } from './embed/app-thread/several-machines/machine.ts';
export { referenceInstance } from './embed/app-thread/shared-instance.ts';
export { type InitRequest, type InitResult, initCluster } from './embed/discovery/init.ts';
export { InitError } from './embed/discovery/init-error.ts';
export { LocalProcesses } from './embed/discovery/local-processes.ts';
export { type ClusterPeers, type Resolver } from './embed/discovery/locate.ts';
export { SUBPROTOCOL_CONTROL } from './embed/discovery/protocol.ts';
export type { Backup } from './embed/discovery/restore.ts';
export { connectTo } from './embed/embed.ts';
export { findOwnPod } from './embed/kubernetes/own-pod.ts';
export type { Pod, PodApi, PodListener, PodQuery } from './embed/kubernetes/pod.ts';
export { openListController } from './embed/worker-thread/list/list-platform.ts';
export { Controller } from './embed/worker-thread/member/controller.ts';
export type { MemberRecord, MemberStore } from './embed/worker-thread/member/member.ts';
export { MemberDirectory } from './embed/worker-thread/member/member-directory.ts';
export { openPodController } from './embed/worker-thread/pod/pod-platform.ts';
export { chainFrom, explain } from './explain/lock-text.ts';
export { decodeCommand } from './lock-table/commands/command.ts';
export { COMMAND, type Command, MODE, OP, OPCODE, OPTION, SESSION_COMMAND } from './lock-table/commands/definitions.ts';
export { BASE_LEVEL, LAST_RELEASE_LEVEL, LATEST_LEVEL } from './lock-table/commands/levels.ts';
export { LockTable } from './lock-table/lock-table.ts';
export type { KeyedAnswer, TableSink } from './lock-table/state/sink.ts';
export { TableState } from './lock-table/state/state.ts';
export type { ServiceConfiguration, ServiceEnvironment } from './node/environment.ts';
export { NodeService, type ServiceAddresses } from './node/node-service.ts';
export { GATEWAY_LIMITS } from './requests/limits.ts';
export { keyHashOf } from './requests/validation.ts';
export { realClock } from './support/clock.ts';
export { type FrameSocket, SOCKET_OPEN } from './support/frame-socket.ts';
export { silentLogger } from './support/log.ts';
export { Internet, type Listening, type Party, type StreamShape } from './testing/internet.ts';
export { ClientClock, clientRandom, simulatedTransport } from './testing/sdk-parts.ts';
export { addressesOf, clientUrlOf, openNode, peerAddressOf, startNode } from './testing/simulated-node.ts';
export { SimulatedSocket } from './testing/simulated-socket.ts';
export { type OpenTestCluster, TestCluster } from './testing/test-cluster.ts';
