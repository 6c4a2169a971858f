// Simulates the shop's database. It stores whatever it is given, so only the lock keeps two sales from reading the same
// stock.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';

/** The body of a request. Only a write has `ticket` and `left`. */
interface Values {
  readonly token: number;
  readonly pid: number;
  readonly order: string;
  readonly ticket: number;
  readonly left: number;
}

interface Database {
  left: number;
  readonly tickets: Map<string, number>;
  staleRequests: number;
  /** Receives the process ID of each instance that reads. */
  onRead: ((pid: number) => void) | undefined;
}

/** Starts a database with `left` tickets. */
export async function startDatabase(left: number) {
  const database: Database = { left, tickets: new Map(), staleRequests: 0, onRead: undefined };
  let fence = 0;

  function execute(operation: string | undefined, { token, pid, order, ticket, left: newLeft }: Values) {
    // Reject requests from a former lock holder, whose fencing token is lower. For SQL databases, use lockd/fencing.
    if (token < fence) {
      database.staleRequests++;
      return undefined;
    }
    fence = token;
    if (operation === '/write') {
      database.tickets.set(order, ticket);
      database.left = newLeft;
    } else database.onRead?.(pid);
    return { left: database.left, sold: database.tickets.size, ticket: database.tickets.get(order) ?? null };
  }

  async function respond(request: IncomingMessage, response: ServerResponse) {
    const result = await json(request).then(
      (values) => execute(request.url, values as Values),
      () => undefined, // the instance has crashed in the middle of its request
    );
    response.writeHead(result === undefined ? 409 : 200).end(JSON.stringify(result));
  }

  const server = createServer((request, response) => void respond(request, response));
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return Object.assign(database, { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
}
