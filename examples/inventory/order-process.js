// One order process: sells pieces of one item until the shelf is empty. Started several times by main.js.
//
//   node order-process.js '{"name":"shop-1","place":"…","item":"ticket","mode":"lockd","endpoints":["ws://…"]}'
//
// It says what it does as one JSON line each on standard output.

import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '@lockd/client';
import { openStore } from './store.js';

const { name, place, item, mode, endpoints, sessionTtl, chargeMs, orders, freezes } = JSON.parse(process.argv[2]);
const store = await openStore(place);

let isFreezeDue = freezes === true;

function say(event) {
  process.stdout.write(`${JSON.stringify({ name, ...event })}\n`);
}

/**
 * Sells one piece; false when the shelf is empty. Read, charge, write back: correct only for one process at a time. `lock` is undefined
 * where there is none.
 */
async function sellOne(order, lock) {
  const token = lock?.token;
  const stock = await store.stock(item, lock);
  if (stock === 0) {
    // Nobody pays for what he does not get: an earlier attempt may have charged the card.
    await store.refund(order);
    return false;
  }
  await store.charge(order);
  say({ event: 'charging', stock, token });
  if (isFreezeDue) {
    // Stands for a long pause, such as a garbage collection. main.js resumes the process.
    isFreezeDue = false;
    process.kill(process.pid, 'SIGSTOP');
  }
  await pause(chargeMs);
  // A careful process would also give `lock.signal` to everything it starts. This one does not, on purpose: it stands for a request
  // that was already on its way when the lock was lost. The fence is for that.
  await store.sell(item, stock - 1, name, lock);
  say({ event: 'sold', left: stock - 1, token });
  return true;
}

async function sellWithoutLock() {
  for (let count = 1; count <= orders; count++) if (!(await sellOne(`${name}/${count}`))) return;
}

async function sellWithLock() {
  const client = await connect({ endpoints, ...(sessionTtl === undefined ? {} : { sessionTtl }) });
  try {
    for (let count = 1; count <= orders; count++) if (!(await sellUnderLock(client, `${name}/${count}`))) return;
  } finally {
    await client.close();
  }
}

/** Begins again where the store refuses the order, with a new lock. It is the same order, so the card is not charged again. */
async function sellUnderLock(client, order) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await client.withLock(`inventory:${item}`, { wait: '60s' }, (lock) => sellOne(order, lock));
    } catch (error) {
      if (error.code !== 'LOCKD_STALE_TOKEN' || attempt === 5) throw error;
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
  say({ event: 'error', code: error?.code, message: String(error?.message ?? error) });
  process.exitCode = 1;
} finally {
  await store.close();
}
