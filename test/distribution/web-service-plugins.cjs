// What a reader adds to the guide's app.ts: plugins with `onClose` hooks, and work that lasts into the shutdown.
const events = require('node:events');
const { setTimeout: sleep } = require('node:timers/promises');

const report = (event) => console.log(JSON.stringify({ event }));

exports.registerPlugins = async (app) => {
  await app.register(require('@fastify/postgres'));
  await app.register(async (nested) => nested.addHook('onClose', async () => report('plugin-closed')));
};

exports.addWork = (app, { credit }) => {
  const { locks } = app;
  // This request takes its lock after the shutdown has begun.
  async function late(id) {
    report('request-open');
    while (app.server.listening) await sleep(20);
    // Launchers often repeat the signal.
    process.kill(process.pid, 'SIGTERM');
    return credit(id);
  }
  app.post('/late/:id', (request) => late(request.params.id));
  app.get('/events', (_, reply) => void reply.raw.writeHead(200).write('open'));

  // This item uses the plugin's pool after `locks.close()` has begun, which ends the term.
  const closing = locks.election('probe').run((term) => events.once(term.signal, 'abort'));
  async function item() {
    report('item-started');
    await closing;
    await app.pg.query('SELECT 1').then(
      () => report('item-finished'),
      ({ message }) => report(`item-failed: ${message}`),
    );
  }
  app.addHook('onListen', async () => {
    const job = locks.schedule('batch', '0 3 1 1 *', { timeZone: 'UTC' }, ({ each }) =>
      each('query', [1], { id: String }, item),
    );
    // The shutdown interrupts the run after its item.
    job.runNow().catch(() => {});
  });
};
