// Simulates the shop's database. It stores whatever it is given, so only the lock keeps two sales from reading the same
// stock.

import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

/** Starts a database with `left` tickets. `onRead`, if set, receives the process id of each instance that reads. */
export async function startDatabase(left) {
  const database = { left, tickets: new Map(), staleRequests: 0, onRead: undefined };
  let fence = 0;

  function execute(operation, { token, pid, order, ticket, left: newLeft }) {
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

  async function respond(request, response) {
    const result = await json(request).then(
      (values) => execute(request.url, values),
      () => undefined, // the instance has crashed in the middle of its request
    );
    response.writeHead(result === undefined ? 409 : 200).end(JSON.stringify(result));
  }

  const server = createServer((request, response) => void respond(request, response));
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return Object.assign(database, { url: `http://127.0.0.1:${server.address().port}` });
}
