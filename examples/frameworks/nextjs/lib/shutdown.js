import { subscribe } from 'node:diagnostics_channel';
import { setTimeout as sleep } from 'node:timers/promises';

export function closeOnSignals(locks, jobs) {
  if (!process.env.NEXT_MANUAL_SIG_HANDLE)
    console.warn('Set NEXT_MANUAL_SIG_HANDLE=true, or Next.js will exit before running jobs have finished');

  // Next.js does not expose its HTTP server, but Node.js reports it with each request.
  const servers = new Set();
  const responses = new Map(); // the latest response of each connection
  subscribe('http.server.request.start', ({ server, socket, response }) => {
    servers.add(server);
    if (!responses.has(socket)) socket.once('close', () => responses.delete(socket));
    responses.set(socket, response);
    if (!server.listening) response.shouldKeepAlive = false;
  });

  // Refuses new connections, and ends each open one after its response.
  function closeServers() {
    for (const response of responses.values()) response.shouldKeepAlive = false;
    for (const server of servers) server.keepAliveTimeout = 100; // for responses that have already sent their headers
    return Promise.all([...servers].map((server) => new Promise((done) => server.close(done))));
  }

  async function shutDown() {
    for (const job of jobs) void job.stop();
    void locks.cluster.leave();
    await Promise.race([closeServers(), sleep(4000)]);
    await locks.close({ drain: Number(process.env.DRAIN_MS ?? 3000), handover: '8s' });
    process.exit(0);
  }

  let stopping;
  for (const signal of ['SIGTERM', 'SIGINT'])
    process.on(signal, () => {
      stopping ??= shutDown();
    });
}
