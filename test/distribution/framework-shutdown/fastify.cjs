const Fastify = require('fastify');
const { lockdPlugin } = require('lockd/fastify');
const work = require('./work.cjs');

const { port, http2, pluginTimeout, hasWorker, isLockdLast } = work.settings;
const pool = async (scope) => scope.addHook('onClose', work.closePool);

async function main() {
  const app = Fastify({ http2, pluginTimeout, keepAliveTimeout: work.NEVER_MS, logger: { level: 'warn' } });
  const plugins = [[lockdPlugin, { client: await work.openLocks(), ...work.limits }], [require('@fastify/websocket')]];
  await app.register(pool);
  for (const plugin of isLockdLast ? plugins.toReversed() : plugins) await app.register(...plugin);
  await app.register(pool);
  if (hasWorker) await app.register(async (scope) => scope.addHook('preClose', work.onMessage));
  app.addContentTypeParser('*', async () => {});
  app.post('/cases/:name', (request, reply) => void work.respond(app.server, request.raw, reply.hijack().raw));
  app.get('/', { websocket: true }, (socket) => {
    socket.on('message', work.onMessage).on('close', () => work.report('disconnected'));
  });
  // Without `process.exit()`, so that a leaked handle fails the test.
  process.on('SIGTERM', () => void app.close());
  await app.listen({ host: '127.0.0.1', port });
  work.startBatch();
}
void main();
