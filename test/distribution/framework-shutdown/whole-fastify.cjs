// What a real application adds to the Fastify guide's app.ts.
const events = require('node:events');
const { setTimeout: sleep } = require('node:timers/promises');
const { scheduleBatch, Worker } = require('./whole-work.cjs');
const work = require('./work.cjs');

async function addTo(app, workers) {
  app.server.keepAliveTimeout = work.NEVER_MS;
  await app.register(require('@fastify/websocket'));
  await app.register(async (scope) => scope.addHook('onClose', work.closePool));
  app.addContentTypeParser('*', async () => {});
  app.post('/cases/:name', (request, reply) => work.bodyFor(app.server, request.raw, reply.raw));
  app.get('/', { websocket: true }, (socket) => {
    socket.on('message', work.onMessage).on('close', () => work.report('disconnected'));
  });
  app.addHook('preClose', async () => work.endStreams());

  // Neither the server nor the other worker may wait for a slow message.
  const serverClosed = events.once(app.server, 'close');
  async function othersStopped() {
    await serverClosed;
    while (!workers.every((worker) => worker.isClosing)) await sleep(20);
  }
  workers.push(new Worker(othersStopped), new Worker(othersStopped));
  scheduleBatch(app.locks, work.item);
  app.server.once('listening', () => work.report('listening'));
}

module.exports = { ...work, addTo };
