// One of the machines. All of them schedule the same job, and each tick must run once.
//
//   node machine.js '{"name":"web-1","endpoints":["ws://…"],"job":"report","jobMs":300}'

import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '@lockd/client';

const { name, endpoints, job, jobMs } = JSON.parse(process.argv[2]);

function print(event) {
  process.stdout.write(`${JSON.stringify({ name, ...event })}\n`);
}

// Another machine takes over when the session has expired. The default TTL is 15 s.
const client = await connect({ endpoints, sessionTtl: '8s' });

// A night lasts two seconds here. A real job would use '0 3 * * *' and a `timeZone`.
client.schedule(job, '*/2 * * * * *', async (tick) => {
  const night = tick.scheduledAt.toISOString();
  tick.signal.addEventListener('abort', () =>
    print({ event: 'interrupted', night, reason: tick.signal.reason.message }),
  );
  print({ event: 'started', night, token: tick.token });
  // The work must end when `tick.signal` aborts, because another machine then runs the tick.
  await pause(jobMs, undefined, { signal: tick.signal });
  // After a long pause of the process, the job's own timer can fire before the signal aborts.
  tick.assertHeld();
  print({ event: 'finished', night, token: tick.token });
});

process.once('SIGTERM', () => void client.close({ drain: '20s' }));
