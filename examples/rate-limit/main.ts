// A partner's API allows ten calls a second. Four processes use it.
//
//   node examples/rate-limit/main.ts

import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Cluster, startCluster } from '@lockd/example-support/cluster';
import { chapter, check, play, startProcess, tell } from '@lockd/example-support/processes';

const WORKERS = 4;
const CALLS_PER_WORKER = 10;
const CALLS_PER_SECOND = 10;
const folder = mkdtempSync(join(tmpdir(), 'lockd-rate-'));
const script = join(import.meta.dirname, 'worker.ts');

/** A stand-in for the API, which records when each call arrives. */
const arrivals: number[] = [];
const api = createServer((request, response) => {
  if (request.method === 'GET') arrivals.push(performance.now());
  response.end('ok');
});
await once(api.listen(0, '127.0.0.1'), 'listening');
const url = `http://127.0.0.1:${(api.address() as AddressInfo).port}/`;

/** Lets every worker make its calls. */
async function run(endpoints: string[] | null) {
  arrivals.length = 0;
  const workers = Array.from({ length: WORKERS }, (_, worker) =>
    startProcess(script, { name: `worker-${worker + 1}`, url, endpoints, calls: CALLS_PER_WORKER }),
  );
  await Promise.all(workers.map(({ ended }) => ended));
  const seconds = (Math.max(...arrivals) - Math.min(...arrivals)) / 1000;
  tell(`${arrivals.length} calls in ${seconds.toFixed(1)} s`);
}

let cluster: Cluster | undefined;
await play(
  async () => {
    chapter(`1. ${WORKERS} processes, no limit between them`);
    await run(null);
    cluster = await startCluster(join(folder, 'cluster'));
    chapter('2. A limiter of ten calls a second');
    await run(cluster.nodes.map((node) => node.client));
    const inSecondFrom = (from: number) => arrivals.filter((ms) => ms >= from && ms < from + 1000).length;
    const most = Math.max(...arrivals.map(inSecondFrom));
    check(`the API got at most ${most} calls in any second`, most <= CALLS_PER_SECOND);
    check('every call was made', arrivals.length === WORKERS * CALLS_PER_WORKER);
  },
  async () => {
    await cluster?.stop();
    api.close();
    api.closeAllConnections();
    rmSync(folder, { recursive: true, force: true });
  },
);
