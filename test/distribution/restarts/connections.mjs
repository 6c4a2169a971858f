// Opens and ends connections in every way, and prints by how many bytes the heap has grown for each.
// Usage: node --expose-gc connections.mjs KIND COUNT
import { once } from 'node:events';
import { createServer } from 'node:http';
import * as http2 from 'node:http2';
import { connect } from 'node:net';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createShutdown } from 'lockd/shutdown';

const [kind, count] = [process.argv[2], Number(process.argv[3])];
const CALLERS = 20;
// So many TCP connections would use up the machine's ports.
const pathOf = (name) => resolve(`${process.pid}-${name}.sock`);
const request = (path, connection = 'keep-alive') =>
  `GET ${path} HTTP/1.1\r\nHost: a\r\nConnection: ${connection}\r\n\r\n`;
const REQUESTS = [request('/', 'close'), request('/'), request('/stream'), request('/stream') + request('/')];

function respond({ url }, response) {
  if (url === '/stream') response.write('endless');
  else response.end();
}

const server = (kind === 'HTTP/2' ? http2.createServer(respond) : createServer(respond)).listen(pathOf('main'));
const client = { withLock() {}, close() {} };
const close = createShutdown({ client, servers: kind.startsWith('all') ? 'all' : [server] });

async function visit(path, index) {
  const socket = connect(path);
  socket.write(REQUESTS[index % REQUESTS.length]);
  await once(socket, 'data');
  socket.destroy();
}

async function visitSession(path, index) {
  const session = http2.connect('http://a', { createConnection: () => connect(path) });
  await once(session.request({ ':path': index % 2 ? '/stream' : '/' }), 'response');
  session.destroy();
}

async function visitOwnServer(_, index) {
  const own = createServer(respond).listen(pathOf(index));
  await visit(pathOf(index), index);
  await once(own.close(), 'close');
}

async function heapAfter(total) {
  const visitOne = { 'HTTP/2': visitSession, 'all, with a server for each connection': visitOwnServer }[kind] ?? visit;
  let started = 0;
  async function call() {
    while (started < total) await visitOne(pathOf('main'), started++);
  }
  await Promise.all(Array.from({ length: CALLERS }, call));
  // The handles of closed sockets are freed in a later turn.
  for (let round = 0; round < 3; round++) await sleep(50).then(() => globalThis.gc());
  return process.memoryUsage().heapUsed;
}

const before = await heapAfter(2000);
const after = await heapAfter(count);
await close();
// 'all' does not find a server that has had no request.
server.unref();
console.log(JSON.stringify({ before, after, bytesPerConnection: (after - before) / count }));
