/**
 * `lockd/service`: a node without listeners or a data directory, for callers that supply their own network, disk and
 * clock. It also exports the simulator's network. Anything else that the simulator needs goes into `simulator.ts`.
 *
 * This entry point is `@internal`, and gets no new exports. See docs/operate/stability.md.
 */

export { type BackupHeader, writeBackup } from './backup/backup-file.ts';
export { BackupService } from './backup/backup-service.ts';
export { firstIndex, firstIndexAt } from './backup/first-index.ts';
export { livingPeers } from './backup/living-peers.ts';
export { beginCluster, type NewCluster, recoveredCluster } from './backup/new-cluster.ts';
export { pauseAfter } from './backup/pause.ts';
export { type RecoverySource, readDisk, readSource } from './backup/recovery-source.ts';
export { backupWithoutSecrets } from './backup/secrets.ts';
export { type InitRequest, type InitResult, initCluster } from './embed/discovery/init.ts';
export { InitError } from './embed/discovery/init-error.ts';
export { SUBPROTOCOL_CONTROL } from './embed/discovery/protocol.ts';
export { Controller } from './embed/worker-thread/member/controller.ts';
export type { MemberRecord, MemberStore } from './embed/worker-thread/member/member.ts';
export { decodeCommand } from './lock-table/commands/command.ts';
export { COMMAND, type Command, MODE, OP, OPCODE, OPTION, SESSION_COMMAND } from './lock-table/commands/definitions.ts';
export { TableState } from './lock-table/state/state.ts';
export { BASE_LEVEL, LATEST_LEVEL } from './lock-table/commands/levels.ts';
export { LockTable } from './lock-table/lock-table.ts';
export type { TableSink } from './lock-table/state/sink.ts';
export type { ServiceConfiguration, ServiceEnvironment } from './node/environment.ts';
export { NodeService, type ServiceAddresses } from './node/node-service.ts';
export { GATEWAY_LIMITS } from './requests/limits.ts';
export { type FrameSocket, SOCKET_OPEN } from './support/frame-socket.ts';
export { silentLogger } from './support/log.ts';
export { Internet, type Listening, type Party, type StreamShape } from './testing/internet.ts';
export { ClientClock, clientRandom, simulatedTransport } from './testing/sdk-parts.ts';
export { addressesOf, clientUrlOf, openNode, peerAddressOf, startNode } from './testing/simulated-node.ts';
export { SimulatedSocket } from './testing/simulated-socket.ts';
export { type OpenTestCluster, TestCluster } from './testing/test-cluster.ts';
