// What a real application adds to the Express guide's setup.ts and express.ts.
const { WebSocketServer } = require('ws');
const { scheduleBatch, Worker } = require('./whole-work.cjs');
const work = require('./work.cjs');

/** Returns the queue's worker. */
function startWork(locks) {
  scheduleBatch(work.observe(locks), work.item);
  const workers = [new Worker(), new Worker()];
  return { close: () => Promise.all(workers.map((worker) => worker.close())) };
}

const route = (request, response) => work.respond(request.socket.server, request, response);

function addTo(server) {
  server.keepAliveTimeout = work.NEVER_MS;
  const sockets = new WebSocketServer({ server }).on('connection', (socket) => {
    socket.on('message', () => void work.onMessage()).on('close', () => work.report('disconnected'));
  });
  // This listener runs before the guide's. A stream that ended at once would leave a connection that counts as idle.
  process.on('SIGTERM', () => {
    for (const socket of sockets.clients) socket.terminate();
    void work.intoShutdown(server).then(work.endStreams);
  });
  server.once('listening', () => work.report('listening'));
}

module.exports = { ...work, addTo, route, startWork };
