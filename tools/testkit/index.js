export { machines, whyNoMachines } from './machines.js';
export { claimPorts, freePorts, neighbouringPorts, reservePorts } from './ports.js';
export { jsonLines, LOCKD_BIN, LOCKD_FROM_SOURCES, LockdProcess, lockd, runCli, Subprocess } from './processes.js';
export { LAST_RELEASE, Release } from './release.js';
export * from './sample-size.js';
export { HANG_MS, until, WAIT_MS, waitFor, within } from './until.js';
