// One order process: sells units of one item until it is sold out. main.ts starts several of them.
//
//   node order-process.ts '{"name":"shop-1","place":"…","item":"ticket","mode":"lockd","endpoints":["ws://…"]}'
//
// It writes each event as one JSON line to standard output.

import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { connect, type Duration, type HeldLock, type LockClient } from '@lockd/client';
import { StaleToken } from '@lockd/client/fencing';
import { openStore } from './store.ts';

export interface ShopOptions {
  readonly name: string;
  readonly place: string;
  readonly item: string;
  readonly mode: 'none' | 'lockd';
  readonly endpoints?: string[];
  readonly sessionTtl?: Duration;
  readonly chargeMs: number;
  readonly orders: number;
  readonly freezes?: boolean;
}

export type ShopEvent =
  | { readonly event: 'ready' | 'done' }
  | { readonly event: 'charging'; readonly stock: number; readonly token: number | undefined }
  | { readonly event: 'sold'; readonly left: number; readonly token: number | undefined }
  | { readonly event: 'refused'; readonly token: number; readonly highest: number | undefined }
  | { readonly event: 'error'; readonly message: string };

const options = JSON.parse(process.argv[2]!) as ShopOptions;
const { name, place, item, mode, endpoints, sessionTtl, chargeMs, orders, freezes } = options;
const store = await openStore(place);

let isFreezeDue = freezes === true;

function say(event: ShopEvent): void {
  process.stdout.write(`${JSON.stringify({ name, ...event })}\n`);
}

/**
 * Sells one unit, or returns false if the item is sold out. It reads, charges and writes back, which is correct only
 * for one process at a time. `lock` is undefined in the run without locks.
 */
async function sellOne(order: string, lock?: HeldLock): Promise<boolean> {
  const token = lock?.token;
  const stock = await store.stock(item, lock);
  if (stock === 0) {
    // Refund, because an earlier attempt at this order may have charged the card.
    await store.refund(order);
    return false;
  }
  await store.charge(order);
  say({ event: 'charging', stock, token });
  if (isFreezeDue) {
    // Simulates a long pause, such as a garbage collection. main.ts resumes the process.
    isFreezeDue = false;
    process.kill(process.pid, 'SIGSTOP');
  }
  await pause(chargeMs);
  // Real code would also pass `lock.signal` to everything that it starts. This code omits that on purpose, to simulate
  // a request that is already in flight when the lock is lost. The fencing token stops such a request.
  await store.sell(item, stock - 1, name, lock);
  say({ event: 'sold', left: stock - 1, token });
  return true;
}

async function sellWithoutLock(): Promise<void> {
  for (let count = 1; count <= orders; count++) if (!(await sellOne(`${name}/${count}`))) return;
}

async function sellWithLock(): Promise<void> {
  const client = await connect({ endpoints, sessionTtl });
  try {
    for (let count = 1; count <= orders; count++) if (!(await sellUnderLock(client, `${name}/${count}`))) return;
  } finally {
    await client.close();
  }
}

/**
 * If the store rejects the sale, retries with a new lock. The order ID is the same, so the card is not charged again.
 */
async function sellUnderLock(client: LockClient, order: string): Promise<boolean> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await client.withLock(`inventory:${item}`, { wait: '60s' }, (lock) => sellOne(order, lock));
    } catch (error) {
      if (!(error instanceof StaleToken) || attempt === 5) throw error;
      say({ event: 'refused', token: error.token, highest: error.highest });
    }
  }
}

// All shops open at the same moment, however long each took to start.
say({ event: 'ready' });
await once(process.stdin, 'data');
process.stdin.destroy();

try {
  await (mode === 'lockd' ? sellWithLock() : sellWithoutLock());
  say({ event: 'done' });
} catch (error) {
  say({ event: 'error', message: String(error) });
  process.exitCode = 1;
} finally {
  await store.close();
}
