// A web server that holds seats in one request, and sells them in another. main.ts starts two of them.
//
//   node box-office.ts '{"place":"…","endpoints":["ws://…"]}'

import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { connect, type KeyedLockSet } from '@lockd/client';
import { openStore, type Store } from './store.ts';

const { place, endpoints } = JSON.parse(process.argv[2]!) as { place: string; endpoints: string[] };
const locks = await connect({ endpoints });
const bank = locks.limiter('bank', { concurrency: 5, rate: 40, per: '1s', maxHold: '3s' });

/** A real server keeps the result in the customer's session, because whoever has its key holds the seats. */
async function hold({ seats }: { seats: number[] }, store: Store) {
  const names = seats.map((seat) => `seat:${seat}`);
  const held = await locks.keyed.acquireAll(names, { lease: '10m', wait: 0 });
  if ((await store.paymentsFor(held)).length === 0) return held;
  await locks.keyed.release(held.names, held.key);
  throw Object.assign(new Error('a seat is reserved or sold'), { code: 'SOLD' });
}

function checkout(held: KeyedLockSet, store: Store) {
  return locks.keyed.withLock(held, async (lock) => {
    const payment = lock.idempotencyKey;
    // After a crash, each step can be repeated with the same key. If the customer does not come back, the seats stay
    // reserved, because the card may have been charged. A real server has a job that settles such payments.
    await store.reserveSeats(lock, payment);
    await bank.run({ signal: lock.signal }, () => store.charge(payment));
    await store.sellSeats(lock, payment);
    return { payment };
  });
}

const STATUSES: Record<string, number> = { LOCKD_BUSY: 409, SOLD: 409, LOCKD_NOT_HELD: 410 };

async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
  // A transaction needs a connection of its own.
  const store = await openStore(place);
  try {
    // A real server validates the body.
    const body = (await json(request)) as { seats: number[] } & KeyedLockSet;
    response.end(JSON.stringify(await (request.url === '/hold' ? hold : checkout)(body, store)));
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException;
    response.writeHead(STATUSES[code] ?? 500).end(JSON.stringify({ error: message }));
  } finally {
    await store.close();
  }
}

const server = createServer((request, response) => void respond(request, response));
server.listen(0, '127.0.0.1', () =>
  console.log(JSON.stringify({ event: 'ready', port: (server.address() as AddressInfo).port })),
);
