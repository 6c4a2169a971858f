// A NestJS application that closes its Fastify instance itself, in the way that `settings.caller` names.
const { NestFactory } = require('@nestjs/core');
const { FastifyAdapter } = require('@nestjs/platform-fastify');
const { LockdModule } = require('lockd/nestjs');
const { testCluster } = require('lockd/testing');
const { moduleOf, pool } = require('./app.module.cjs');
const { observe, report, settings } = require('./work.cjs');

async function main() {
  const cluster = await testCluster();
  const adapter = new FastifyAdapter();
  const fastify = adapter.getInstance();
  let earlierCall;
  const calls = {
    promise: () => fastify.close(),
    callback: () => new Promise((done) => fastify.close(done)),
    earlier: () => earlierCall,
  };
  async function onModuleDestroy() {
    await calls[settings.caller]();
    report('hook-finished');
  }
  const lockd = LockdModule.forRootAsync({ useFactory: async () => observe(await cluster.embed()) });
  const root = moduleOf({ imports: [lockd, pool()], providers: [{ provide: 'hook', useValue: { onModuleDestroy } }] });
  const logger = { log() {}, warn: report, error: ({ message }) => report(message) };
  // While it creates the application, NestJS 10 warns of each module that takes over 10 ms to serialize.
  const app = await NestFactory.create(root, adapter, { logger: { ...logger, warn() {} } });
  app.useLogger(logger);
  fastify.addHook('onClose', async () => {
    report('plugin-closed');
    if (settings.isPluginFailing) throw new Error('plugin-error');
  });
  await app.listen(settings.port, '127.0.0.1');

  if (settings.caller === 'earlier') earlierCall = fastify.close();
  await (settings.caller === 'alone' ? fastify : app).close();
  report('finished');
  process.exit();
}
void main();
