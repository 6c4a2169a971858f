import type { LockSystem } from './system.ts';

/** A baseline without servers, whose locks are in the load generator's memory. It measures the generator's overhead. */
export const memorySystem: LockSystem = {
  name: 'memory',
  description: 'no service: the load generator alone',
  unavailable: () => undefined,
  start: async () => ({
    name: 'memory',
    version: process.version,
    driver: { type: 'memory', endpoints: [] },
    processes: async () => [],
    stop: async () => undefined,
  }),
};
