// What a real application adds to the NestJS guide's AppModule and main.ts.
const { NestFactory } = require('@nestjs/core');
const { WsAdapter } = require('@nestjs/platform-ws');
const { Gateway, moduleOf, pool, Routes } = require('./app.module.cjs');
const { scheduleBatch, Worker } = require('./whole-work.cjs');
const work = require('./work.cjs');

const { adapter, hasApollo, isPoolPlugin } = work.settings;

function apollo() {
  const { ApolloDriver } = require('@nestjs/apollo');
  const { GraphQLModule } = require('@nestjs/graphql');
  async function late(_parent, _arguments, { req }) {
    work.report('query');
    await work.intoShutdown(req.socket.server);
    return work.takeLock(work.query);
  }
  const resolvers = { Query: { late } };
  return GraphQLModule.forRoot({ driver: ApolloDriver, typeDefs: 'type Query { late: String }', resolvers });
}

/** `hooksWith(sleep)` returns the method that the guide gives to a processor. */
function modules(hooksWith) {
  const feature = () =>
    moduleOf({
      providers: [
        { provide: 'processor', useValue: { worker: new Worker(), ...hooksWith(() => new Promise(() => {})) } },
        { provide: 'streams', useValue: { onModuleDestroy: work.endStreams } },
      ],
    });
  const web = moduleOf({ controllers: [Routes], providers: [Gateway] });
  // One worker stops after Apollo, in whichever order this version destroys the modules.
  return [...(isPoolPlugin ? [] : [pool()]), feature(), ...(hasApollo ? [apollo()] : []), feature(), web];
}

function observe(locks) {
  scheduleBatch(locks, work.item);
  return work.observe(locks);
}

async function create(module) {
  const adapters = adapter === 'fastify' ? [new (require('@nestjs/platform-fastify').FastifyAdapter)()] : [];
  const app = await NestFactory.create(module, ...adapters, { logger: ['error', 'warn'] });
  adapters[0]?.getInstance().addContentTypeParser('*', async () => {});
  if (isPoolPlugin) await app.register(async (scope) => scope.addHook('onClose', work.closePool));
  app.getHttpServer().keepAliveTimeout = work.NEVER_MS;
  app.getHttpServer().once('listening', () => work.report('listening'));
  return app.useWebSocketAdapter(new WsAdapter(app));
}

module.exports = { ...work, create, Gateway, modules, observe };
