// One instance of the shop. All instances run this file, and there is no other lockd process.

import { createServer, type IncomingMessage } from 'node:http';
import { setTimeout as pause } from 'node:timers/promises';
import { embed, type HeldLock, LockdError } from 'lockd';
import { createShutdown, exitOnSignals } from 'lockd/shutdown';

interface Stock {
  readonly left: number;
  readonly sold: number;
  /** The ticket that this order already has. */
  readonly ticket: number | null;
}

type Reply = [status: number, text: string];

const { LOCKD_PEERS, LOCKD_SECRET, LOCKD_FAILURE_DOMAIN, LOCKS_PORT, HOST, PORT = 3000, DATABASE_URL } = process.env;
// 3 is for persistent disks, which the pods of a Kubernetes Deployment do not have.
const { LOCKD_MIN_VOTERS = LOCKD_PEERS?.startsWith('kubernetes:') ? 1 : 3 } = process.env;

const locks = await embed({
  peers: LOCKD_PEERS,
  secret: LOCKD_SECRET,
  port: LOCKS_PORT,
  failureDomain: LOCKD_FAILURE_DOMAIN,
  minVoters: LOCKD_MIN_VOTERS, // any two of three machines grant locks, also around a reboot
  sessionTtl: '5s', // the lock of a crashed instance is free after this time, by default 15 s
  releaseTimeout: '2s', // keeps the shutdown within Docker's 10 s
});

/** Resolves to the ticket's number, or to null if the tickets are sold out. An order can be repeated. */
function sell(order: string): Promise<number | null> {
  return locks.withLock('tickets', async (lock) => {
    const { left, sold, ticket } = await database('read', { order }, lock);
    if (ticket !== null || left === 0) return ticket;
    await pause(40); // charges the card
    await database('write', { order, ticket: sold + 1, left: left - 1 }, lock);
    return sold + 1;
  });
}

async function database(operation: 'read' | 'write', values: object, { token, signal }: HeldLock): Promise<Stock> {
  const body = JSON.stringify({ ...values, token, pid: process.pid });
  const response = await fetch(`${DATABASE_URL}/${operation}`, { method: 'POST', body, signal });
  if (!response.ok) throw new Error(`the database has rejected fencing token ${token}`);
  return (await response.json()) as Stock;
}

let isReady = false;

async function route({ method, url = '' }: IncomingMessage): Promise<Reply> {
  if (url === '/livez') return [200, 'alive'];
  if (url === '/readyz') return isReady ? [200, 'ready'] : [503, 'starting'];
  if (method !== 'PUT' || !url.startsWith('/orders/')) return [404, 'not found'];
  const ticket = await sell(url.slice('/orders/'.length));
  return ticket === null ? [410, 'sold out'] : [200, String(ticket)];
}

/** The message goes only to the log, because it may name hosts, addresses and other holders. */
function failure(error: Error): Reply {
  console.error(error.stack);
  // An order that the shutdown refuses can succeed on another instance.
  const isUnavailable =
    error instanceof LockdError && (error.retryable || error.code === 'LOCKD_CLOSED') && error.code !== 'LOCKD_LOST';
  return isUnavailable ? [503, 'try again'] : [500, 'internal error'];
}

const server = createServer((request, response) => {
  void route(request)
    .catch(failure)
    .then(([status, text]) => response.writeHead(status).end(text));
}).listen(Number(PORT), HOST);

// Accepted orders still get the lock, and the handover of this instance's vote runs meanwhile.
exitOnSignals(createShutdown({ client: locks, servers: [server], handover: '8s' }));

// Report readiness once this instance has settled into the cluster, so that a deploy does not stop an old one too
// early. `settled` rejects if a signal closes the client first.
locks.cluster.settled().then(
  (state) => {
    isReady = true;
    process.send?.('ready'); // for PM2
    console.log(JSON.stringify({ state }));
  },
  () => {},
);
