import { subscribe } from 'node:diagnostics_channel';
import { setTimeout as sleep } from 'node:timers/promises';

export function closeOnSignals(locks, jobs) {
  if (!process.env.NEXT_MANUAL_SIG_HANDLE)
    console.warn('Set NEXT_MANUAL_SIG_HANDLE=true, or Next.js will exit before running jobs have finished');

  // Next.js does not expose its HTTP server, but Node.js reports it with each request.
  const servers = new Set();
  subscribe('http.server.request.start', ({ server }) => servers.add(server));

  async function shutDown() {
    for (const job of jobs) void job.stop();
    void locks.cluster.leave();
    const closed = [...servers].map((server) => new Promise((done) => server.close(done)));
    await Promise.race([Promise.all(closed), sleep(4000)]);
    await locks.close({ drain: Number(process.env.DRAIN_MS ?? 3000), handover: '8s' });
    process.exit(0);
  }

  let stopping;
  for (const signal of ['SIGTERM', 'SIGINT'])
    process.on(signal, () => {
      stopping ??= shutDown();
    });
}
