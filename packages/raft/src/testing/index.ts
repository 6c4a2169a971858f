/** Tools for tests of the core and the driver, and for whole simulated clusters: nothing here runs in production. */
export { Chance } from './chance.ts';
export { drainPromises, ManualClock } from './clock.ts';
export { CoreCluster, type CoreClusterOptions, DEFAULT_RAFT_OPTIONS } from './core-cluster.ts';
export {
  bootstrappedDisk,
  CoreMember,
  commandOf,
  type DurableState,
  emptyDisk,
  runsOf,
  type StoredEntry,
  type StoredSnapshot,
  textOf,
} from './core-member.ts';
export { Cuts } from './cuts.ts';
export { DurableLog } from './durable-log.ts';
export { MemoryNetwork } from './memory-network.ts';
export { diskOf, newDisk } from './process-disk.ts';
export { SafetyChecker, SafetyViolation } from './safety-checker.ts';
export { seededRandom } from './seeded-random.ts';
export { type DiskOperation, type DiskSabotage, SimulatedDisk, type SimulatedDiskOptions } from './simulated-disk.ts';
export { type ClockShape, SimulatedProcess } from './simulated-process.ts';
export { type StorageFixture, storageConformance, type TestApi } from './storage-conformance.ts';
export { describeMessage } from './transcript.ts';
export { type Scheduled, World } from './world.ts';
