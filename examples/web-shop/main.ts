// A shop sells its last tickets while it is deployed, scaled and crashed. This file is its orchestrator and its customers.
//
//   node examples/web-shop/main.ts

import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { type ClusterStatus, lockd } from '@lockd/example-support/cluster';
import { freePorts } from '@lockd/example-support/ports';
import { chapter, check, play, type Started, startProcess, tell } from '@lockd/example-support/processes';
import { startDatabase } from './database.ts';

interface Instance extends Started<unknown> {
  readonly name: string;
  readonly port: number;
  readonly httpPort: number;
}

const TICKETS = 100;
/** The total number of shop instances: three initial ones, three replacements, and two for scaling up. */
const INSTANCES = 8;
const script = join(import.meta.dirname, 'server.ts');
const folder = mkdtempSync(join(tmpdir(), 'lockd-shop-'));
const database = await startDatabase(TICKETS);
// Each instance needs three ports: one for lockd, that port plus 100, and one for HTTP.
const firstPort = await freePorts(100 + INSTANCES);
process.env['LOCKD_SECRET'] = randomBytes(32).toString('hex');

/** The ready instances, oldest first. The load balancer sends orders to these. */
const serving: Instance[] = [];
let started = 0;
let orders = 0;
let failedRequests = 0;
const receipts: number[] = [];

const peersOf = (instances: { port: number }[]) => instances.map(({ port }) => `127.0.0.1:${port}`).join();

/** Starts instances with new addresses and empty disks, and resolves to their states when they are ready. */
function start(count: number): Promise<string[]> {
  const fresh = Array.from({ length: count }, () => ({ name: `shop-${++started}`, port: firstPort + started - 1 }));
  const peers = peersOf([...serving, ...fresh]);
  return Promise.all(fresh.map((instance) => startInstance(instance, peers)));
}

function startInstance({ name, port }: Pick<Instance, 'name' | 'port'>, peers: string): Promise<string> {
  const httpPort = port + INSTANCES;
  const env = {
    LOCKD_PEERS: peers,
    LOCKS_PORT: `${port}`,
    XDG_STATE_HOME: join(folder, name),
    HOST: '127.0.0.1',
    PORT: `${httpPort}`,
    DATABASE_URL: database.url,
  };
  return new Promise((resolve, reject) => {
    const onReady = ({ state }: { state: string }) => {
      serving.push({ name, port, httpPort, child, ended });
      tell(`${name} has started: ${state}`);
      resolve(state);
    };
    const { child, ended } = startProcess(script, {}, onReady, env);
    void ended.then(() => reject(new Error(`${name} has exited before it was ready`)));
  });
}

/** Takes an instance out of the load balancer, and stops it. */
async function stop(instance: Instance, signal: NodeJS.Signals) {
  serving.splice(serving.indexOf(instance), 1);
  instance.child.kill(signal);
  await instance.ended;
  tell(`${instance.name} has stopped after ${signal}`);
}

/** Places an order. If a request fails, the customer repeats it, and may reach another instance. */
async function buy(order: number) {
  for (let attempt = 0; attempt < 5; attempt++) {
    const { httpPort } = serving[(order + attempt) % serving.length]!;
    const url = `http://127.0.0.1:${httpPort}/orders/${order}`;
    const response = await fetch(url, { method: 'PUT' }).catch(() => undefined);
    if (response?.status === 410) return;
    if (response?.ok) return void receipts.push(Number(await response.text()));
    failedRequests++;
  }
  throw new Error(`order ${order} has failed five times`);
}

const customers = (count: number) => Promise.all(Array.from({ length: count }, () => buy(++orders)));

/** Calls `event` with the instance that holds the lock, as soon as the next sale has begun. */
function duringNextSale(event: (holder: Instance) => Promise<unknown>) {
  return new Promise((resolve) => {
    database.onRead = (pid) => {
      database.onRead = undefined;
      resolve(event(serving.find(({ child }) => child.pid === pid)!));
    };
  });
}

/** Stops the oldest instances while ten customers are buying. */
async function retire(count: number) {
  const stopAll = () => Promise.all(serving.slice(0, count).map((instance) => stop(instance, 'SIGTERM')));
  await Promise.all([duringNextSale(stopAll), customers(10)]);
}

/** Resolves to whether the instances get these roles within about 20 s. An election may be in progress at first. */
async function untilRoles(expected: string): Promise<boolean> {
  for (let poll = 0; poll < 40; poll++) {
    const { nodes } = (await lockd('status', '--peers', peersOf(serving))) as ClusterStatus;
    const roles = nodes.map(({ role }) => role).sort();
    if (roles.join() === expected) return true;
    await pause(500);
  }
  return false;
}

await play(
  async () => {
    chapter('1. The first deploy: three instances, and lockd init');
    const first = await start(3);
    check('no instance creates a cluster by itself', first.join() === 'uninitialized,uninitialized,uninitialized');
    tell(`lockd init --peers ${peersOf(serving)}`);
    await lockd('init', '--peers', peersOf(serving));
    await customers(10);
    check('ten customers have tickets', receipts.length === 10);

    chapter('2. A rolling deploy: new names, new addresses, empty disks');
    for (let replaced = 0; replaced < 3; replaced++) {
      await start(1);
      await retire(1);
    }
    check('thirty more customers have tickets', receipts.length === 40);

    chapter('3. Scale up to five, and stop the two oldest at once');
    await Promise.all([start(2), customers(10)]);
    await retire(2);
    check('twenty more customers have tickets', receipts.length === 60);
    check('the three remaining instances are the voters', await untilRoles('follower,follower,leader'));

    chapter('4. Sixty customers want the last forty tickets, and the holder of the lock crashes');
    await Promise.all([duringNextSale((holder) => stop(holder, 'SIGKILL')), customers(60)]);
    tell(`${orders} orders, ${failedRequests} repeated requests`);
    check(`exactly ${TICKETS} tickets were sold`, receipts.length === TICKETS && database.left === 0);
    check('no ticket was sold twice', new Set(receipts).size === receipts.length);
    check('no instance used the database after another had taken the lock', database.staleRequests === 0);
  },
  () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }),
);
