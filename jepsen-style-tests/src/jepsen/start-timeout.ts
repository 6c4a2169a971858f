import { availableParallelism, loadavg } from 'node:os';
import { WAIT_MS } from '@lockd/testkit';

/** Thrown if a part of a run is not ready after `WAIT_MS`. The message is meant for the user. */
export class StartTimeout extends Error {
  constructor(awaited: string) {
    const load = `load average ${loadavg()[0]?.toFixed(1)}, CPU cores ${availableParallelism()}`;
    super(
      `could not be run: waited ${WAIT_MS / 1000} s for ${awaited}. If this machine is busy (${load}), stop other programs, or use --clients 1`,
    );
  }
}
