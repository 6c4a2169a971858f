// One application server. All servers schedule the same job, and each scheduled run must happen only once.
//
//   node machine.ts '{"name":"web-1","endpoints":["ws://…"],"job":"report","pattern":"*/4 * * * * *","jobMs":300}'

import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '@lockd/client';

export interface MachineOptions {
  readonly name: string;
  readonly endpoints: string[];
  readonly job: string;
  readonly pattern: string;
  readonly jobMs: number;
}

export interface JobEvent {
  readonly name: string;
  readonly event: 'started' | 'interrupted' | 'finished';
  readonly night: string;
  readonly token?: number;
  readonly reason?: string;
}

const { name, endpoints, job, pattern, jobMs } = JSON.parse(process.argv[2]!) as MachineOptions;

function print(event: Omit<JobEvent, 'name'>): void {
  process.stdout.write(`${JSON.stringify({ name, ...event })}\n`);
}

// If this process dies, another one takes over its job after the session TTL, which is 15 s by default.
const client = await connect({ endpoints, sessionTtl: '8s' });

// The example runs the "nightly" job every few seconds. A real job would use '0 3 * * *' and a `timeZone`.
client.schedule(job, pattern, async (tick) => {
  const night = tick.scheduledAt.toISOString();
  tick.signal.addEventListener('abort', () =>
    print({ event: 'interrupted', night, reason: tick.signal.reason.message }),
  );
  print({ event: 'started', night, token: tick.token });
  // The work must stop when `tick.signal` aborts, because another machine then repeats this run.
  await pause(jobMs, undefined, { signal: tick.signal });
  // Check the lock again: after a long pause of the process, the job's own timer can fire before the signal aborts.
  tick.assertHeld();
  print({ event: 'finished', night, token: tick.token });
});

process.on('SIGTERM', () => void client.close({ drain: '3s' }));
