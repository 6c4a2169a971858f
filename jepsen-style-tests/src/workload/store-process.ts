import { createServer } from 'node:net';
import { readJsonLines } from '../cluster/json-lines.ts';
import type { StoreAnswer, StoreRequest } from './store-client.ts';

/**
 * The data that the locks protect: named sets, each with the largest fencing token that it has seen. A request with a
 * smaller token is refused. The token check and the read or write are atomic.
 */
const sets = new Map<string, { values: readonly string[]; token: number }>();

function answer(request: StoreRequest): StoreAnswer {
  const set = sets.getOrInsertComputed(request.set, () => ({ values: [], token: 0 }));
  if (request.token !== undefined) {
    if (request.token < set.token) return { ok: false };
    set.token = request.token;
  }
  process.stdout.write(`${JSON.stringify({ event: request.op, set: request.set, client: request.client })}\n`);
  if (request.op === 'read') return { ok: true, values: set.values };
  set.values = request.values ?? [];
  return { ok: true };
}

const server = createServer((socket) => {
  socket.on('error', () => {});
  readJsonLines(socket, (value) => {
    const request = value as StoreRequest & { readonly id: number };
    socket.write(`${JSON.stringify({ id: request.id, ...answer(request) })}\n`);
  });
});
server.listen(0, '127.0.0.1', () => {
  process.stdout.write(`${JSON.stringify({ event: 'ready', port: (server.address() as { port: number }).port })}\n`);
});
// Exit when stdin closes, which means that the parent test process has ended.
process.stdin.resume();
process.stdin.on('end', () => process.exit(0));
