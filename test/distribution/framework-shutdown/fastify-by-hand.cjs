// The shutdown that the Fastify guide of 0.12.0 taught, without the plugin. Applications have copied it.
const { setTimeout: sleep } = require('node:timers/promises');
const Fastify = require('fastify');
const work = require('./work.cjs');

async function main() {
  const app = Fastify({ logger: { level: 'warn' } });
  const locks = await work.openLocks();
  app.addHook('onClose', work.closePool);
  app.addContentTypeParser('*', async () => {});
  app.post('/cases/:name', (request, reply) => void work.respond(app.server, request.raw, reply.hijack().raw));
  async function shutDown() {
    await Promise.race([new Promise((done) => app.server.close(done)), sleep(work.limits.requestDrain)]);
    await locks.close({ drain: work.limits.drain });
    await app.close();
    process.exit();
  }
  process.on('SIGTERM', () => void shutDown());
  await app.listen({ host: '127.0.0.1', port: work.settings.port });
  work.startBatch();
}
void main();
