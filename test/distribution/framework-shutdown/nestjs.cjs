const { NestFactory } = require('@nestjs/core');
const { AppModule } = require('./app.module.cjs');
const work = require('./work.cjs');

const { port, adapter, gateway, microservice } = work.settings;
const logger = ['error', 'warn'];
const transport = { options: { host: '127.0.0.1', port: port + 2 } };

async function createWithFastify() {
  const { FastifyAdapter } = require('@nestjs/platform-fastify');
  const app = await NestFactory.create(AppModule, new FastifyAdapter(), { logger });
  app
    .getHttpAdapter()
    .getInstance()
    .addContentTypeParser('*', async () => {});
  await app.register(async (scope) => scope.addHook('onClose', work.closePool));
  return app;
}

async function startServer() {
  const app = await (adapter === 'fastify' ? createWithFastify() : NestFactory.create(AppModule, { logger }));
  app.getHttpServer().keepAliveTimeout = work.NEVER_MS;
  if (gateway === 'ws') app.useWebSocketAdapter(new (require('@nestjs/platform-ws').WsAdapter)(app));
  if (microservice) await app.connectMicroservice(transport).listen();
  await app.enableShutdownHooks().listen(port, '127.0.0.1');
}

/** root.module.cjs is the recipe in docs/guides/nestjs.md. */
async function startMicroservice() {
  const app = await NestFactory.createMicroservice(require('./root.module.cjs').RootModule, { ...transport, logger });
  await app.enableShutdownHooks().listen();
}

void (microservice === 'alone' ? startMicroservice() : startServer()).then(work.startBatch);
