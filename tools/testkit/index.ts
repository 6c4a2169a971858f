export { machines, type RunOnMachine, whyNoMachines } from './machines.ts';
export { claimPorts, freePorts, neighbouringPorts, reservePorts } from './ports.ts';
export { jsonLines, LOCKD_BIN, LOCKD_FROM_SOURCES, LockdProcess, lockd, runCli, Subprocess } from './processes.ts';
export { LAST_RELEASE, Release } from './release.ts';
export { firstUnlessFull, sampleSize } from './sample-size.ts';
export { HANG_MS, until, WAIT_MS, waitFor, within } from './until.ts';
