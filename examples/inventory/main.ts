// Four shops sell the last 8 tickets at the same time.
//
//   node examples/inventory/main.ts        (after `npm run setup`)
//   node examples/inventory/main.ts postgres://user:password@host/empty-database
//
// It starts its own cluster, prints what happens, and exits with 1 if the outcome is not as expected.

import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Cluster, findLeader, type NodeStatus, startCluster } from '@lockd/example-support/cluster';
import { chapter, check, play, type Started, startProcess, tell } from '@lockd/example-support/processes';
import type { ShopEvent, ShopOptions } from './order-process.ts';
import { openStore } from './store.ts';

type Event = ShopEvent & { readonly name: string };

const ITEM = 'ticket';
const STOCK = 8;
const SHOPS = ['shop-1', 'shop-2', 'shop-3', 'shop-4'];

const folder = mkdtempSync(join(tmpdir(), 'lockd-inventory-'));
const [place = join(folder, 'store.db')] = process.argv.slice(2);
const store = await openStore(place);
const script = join(import.meta.dirname, 'order-process.ts');
const boxOffice = join(import.meta.dirname, 'box-office.ts');

/** Starts the order processes, and lets them begin once all are ready. `onEvent` receives their events. */
function openShops(names: string[], options: Partial<ShopOptions>, onEvent: (event: Event) => void = () => {}) {
  const waiting: ChildProcess[] = [];
  return names.map((name) =>
    startProcess<Event>(
      script,
      { name, place, item: ITEM, chargeMs: 40, orders: STOCK, ...options },
      (event, child) => {
        onEvent(event);
        if (event.event !== 'ready') return;
        waiting.push(child);
        if (waiting.length === names.length) for (const shop of waiting) shop.stdin?.write('open\n');
      },
    ),
  );
}

/** Resolves with all events of these processes, once they have exited. */
async function ended(shops: Started<Event>[]): Promise<Event[]> {
  return (await Promise.all(shops.map((shop) => shop.ended))).flat();
}

async function tellSales() {
  const sales = await store.sales();
  const byShop = SHOPS.map((shop) => `${shop}: ${sales.filter((sale) => sale.buyer === shop).length}`);
  tell(`${sales.length} tickets sold of ${STOCK} (${byShop.join(', ')}), the shelf says ${await store.stock(ITEM)}`);
  return sales;
}

async function withoutLock() {
  chapter(`1. Without a lock: ${SHOPS.length} shops, ${STOCK} tickets`);
  await store.reset(ITEM, STOCK);
  await ended(openShops(SHOPS, { mode: 'none' }));
  const sales = await tellSales();
  check(`it oversells: ${sales.length - STOCK} tickets were sold that do not exist`, sales.length > STOCK);
}

async function withLockd(endpoints: string[]) {
  chapter('2. With lockd, and the leader is killed (kill -9) in the middle');
  await store.reset(ITEM, STOCK);
  let sold = 0;
  let killed: Promise<NodeStatus> | undefined;
  const onEvent = (event: Event) => {
    if (event.event === 'error') tell(`${event.name}: ${event.message}`);
    if (event.event !== 'sold') return;
    tell(`${event.name} sold a ticket with token ${event.token}, ${event.left} left`);
    if (++sold === Math.floor(STOCK / 2)) {
      killed = findLeader(endpoints).then((leader) => {
        process.kill(leader.pid, 'SIGKILL');
        tell(`kill -9 ${leader.name}, the leader`);
        return leader;
      });
    }
  };
  await ended(openShops(SHOPS, { mode: 'lockd', endpoints, chargeMs: 400 }, onEvent));
  const leader = await killed;
  const sales = await tellSales();
  const tokens = sales.map((sale) => sale.token);
  check('exactly the tickets that exist were sold', sales.length === STOCK && (await store.stock(ITEM)) === 0);
  check(
    'every token is larger than the one before',
    tokens.every((token, position) => position === 0 || token > tokens[position - 1]!),
  );
  const next = await findLeader(endpoints);
  check(
    `the leader was killed and another one took over (${leader?.name} → ${next.name}, term ${next.term})`,
    leader !== undefined && next.pid !== leader.pid,
  );
}

async function frozenHolder(endpoints: string[]) {
  chapter('3. With lockd, and the holder is frozen (SIGSTOP) past its lease');
  await store.reset(ITEM, STOCK);
  let frozenToken: number | undefined;
  const frozen = Promise.withResolvers<void>();
  const [sleeper] = openShops(
    ['shop-1'],
    { mode: 'lockd', endpoints, sessionTtl: '8s', orders: 1, freezes: true },
    (event) => {
      if (event.event === 'charging' && frozenToken === undefined) {
        frozenToken = event.token;
        tell(
          `shop-1 holds the lock with token ${event.token}, has read "${event.stock} left", charges the card … and is frozen`,
        );
        frozen.resolve();
      }
      if (event.event === 'refused')
        tell(
          `shop-1 wakes up and writes what it computed before; the store refuses token ${event.token}, as it has seen ${event.highest}`,
        );
      if (event.event === 'sold') tell(`shop-1 took the lock again, and sold with token ${event.token}`);
    },
  );
  await frozen.promise;
  const onSold = (event: Event) => {
    if (event.event === 'sold')
      tell(`shop-2 got the lock when the lease had ended, and sold with token ${event.token}, ${event.left} left`);
  };
  const other = await ended(openShops(['shop-2'], { mode: 'lockd', endpoints, orders: 3 }, onSold));
  sleeper!.child.kill('SIGCONT');
  const asleep = await sleeper!.ended;
  const sales = await tellSales();
  check('the others went on after the lease had ended', other.filter((event) => event.event === 'sold').length === 3);
  check(
    'the stale write was refused by the store',
    asleep.some((event) => event.event === 'refused' && event.token === frozenToken),
  );
  check('nothing was lost or sold twice', sales.length === 4 && (await store.stock(ITEM)) === STOCK - 4);
  const charges = await store.charges();
  check(
    'the bank was asked twice for the order of shop-1, and charged each card once',
    charges.length === sales.length && charges.some(({ requests }) => requests === 2),
  );
}

/** Starts a web server. Resolves with a function that sends it a request. */
async function openBoxOffice(endpoints: string[]) {
  const { port } = await new Promise<{ port: number }>((onEvent) =>
    startProcess(boxOffice, { place, endpoints }, onEvent),
  );
  return async (path: string, body: object) => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { method: 'POST', body: JSON.stringify(body) });
    return { status: response.status, body: (await response.json()) as { names: string[] } };
  };
}

async function twoRequests(endpoints: string[]) {
  chapter('4. One request holds two seats, and a later one pays');
  await store.reset(ITEM, STOCK);
  const [one, two] = await Promise.all([openBoxOffice(endpoints), openBoxOffice(endpoints)]);
  const { body: hold } = await one('/hold', { seats: [12, 13] });
  tell(`a customer holds ${hold.names.join(' and ')} for ten minutes`);
  check('another customer cannot hold 13 and 14', (await two('/hold', { seats: [13, 14] })).status === 409);
  const clicks = await Promise.all([one('/checkout', hold), two('/checkout', hold)]);
  const statuses = clicks.map(({ status }) => status).sort((a, b) => a - b);
  tell(`the customer clicks "Pay" twice, and the two servers respond with ${statuses.join(' and ')}`);
  const charges = await store.charges();
  check('the bank was asked once', charges.length === 1 && charges[0]?.requests === 1);
  check('the second click finds the hold used', statuses.join() === '200,410');
  check('a sold seat cannot be held again', (await two('/hold', { seats: [13] })).status === 409);
  check('an unsold seat can', (await two('/hold', { seats: [14] })).status === 200);
}

let cluster: Cluster | undefined;
await play(
  async () => {
    await withoutLock();
    cluster = await startCluster(join(folder, 'cluster'));
    const endpoints = cluster.nodes.map((node) => node.client);
    tell('');
    tell(`a cluster of three nodes is up, ${cluster.leader} leads: ${endpoints.join(' ')}`);
    await withLockd(endpoints);
    await frozenHolder(endpoints);
    await twoRequests(endpoints);
  },
  async () => {
    await cluster?.stop();
    await store.close();
    rmSync(folder, { recursive: true, force: true });
  },
);
