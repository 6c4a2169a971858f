// What a reader adds to the NestJS example: TypeORM, BullMQ, a pool of their own, and work that lasts into the shutdown.
const events = require('node:events');
const { setTimeout: sleep } = require('node:timers/promises');
const { BullModule, getQueueToken, Processor, WorkerHost } = require('@nestjs/bullmq');
const { Inject, Module } = require('@nestjs/common');
const { HttpAdapterHost } = require('@nestjs/core');
const { getDataSourceToken, TypeOrmModule } = require('@nestjs/typeorm');
const { Locks } = require('lockd/nestjs');
const { Pool } = require('pg');

const { isFirst, isNested, database, redis } = JSON.parse(process.env.ARRANGEMENT);

async function report(event, action) {
  const outcome = await Promise.resolve()
    .then(action)
    .then(
      () => 'ok',
      ({ message }) => message,
    );
  console.log(JSON.stringify({ event, outcome }));
}

async function until(condition) {
  while (!condition()) await sleep(20);
}

/** Applies a decorator to a new class. */
function classWith(decorator) {
  // oxlint-disable-next-line typescript/no-extraneous-class
  const decorated = class {};
  decorator(decorated);
  return decorated;
}

/** Returns the `imports` and `providers` of AppModule. `workerHooks` has the method that the guide gives to processors. */
exports.arrange = (lockdModule, ReportsService, workerHooks) => {
  class MailProcessor extends WorkerHost {
    constructor(locks) {
      super();
      this.locks = locks;
    }

    // This message takes its lock after the shutdown has begun.
    async process() {
      await report('message-started');
      await until(() => this.worker.closing !== undefined);
      await report('message', () => this.locks.withLock('mail', () => {}));
    }
  }
  Object.assign(MailProcessor.prototype, workerHooks);
  Processor('mail')(MailProcessor);
  Inject(Locks)(MailProcessor, undefined, 0);

  const pool = new Pool({ host: database, user: 'postgres' });
  const ownPool = { provide: 'pool', useValue: { onApplicationShutdown: () => pool.end() } };
  const work = {
    provide: 'work',
    inject: [Locks, getDataSourceToken(), getQueueToken('mail'), HttpAdapterHost],
    useFactory(locks, dataSource, queue, { httpAdapter }) {
      // So does this request.
      httpAdapter.post('/late', async (_, response) => {
        await report('request-started');
        await until(() => !httpAdapter.getHttpServer().listening);
        await report('request', () => locks.withLock('stock', () => {}));
        response.json({});
      });
      // This item uses the connections after `locks.close()` has begun, which ends the term.
      const closing = locks.election('probe').run((term) => events.once(term.signal, 'abort'));
      async function item() {
        await queue.add('before', {});
        await closing;
        await report('TypeORM', () => dataSource.query('SELECT 1'));
        await report('BullMQ', () => queue.add('during', {}));
        await report('pool', () => pool.query('SELECT 1'));
      }
      return {
        onApplicationBootstrap() {
          const job = locks.schedule('batch', '0 3 1 1 *', { timeZone: 'UTC' }, ({ each }) =>
            each('use', [1], { id: String }, item),
          );
          // The shutdown interrupts the run after its item.
          job.runNow().catch(() => {});
        },
      };
    },
  };

  const withLocks = (others) => (isFirst ? [lockdModule, ...others] : [...others, lockdModule]);
  const connections = [
    TypeOrmModule.forRoot({ type: 'postgres', host: database, username: 'postgres' }),
    BullModule.forRoot({ connection: { host: '127.0.0.1', port: redis }, prefix: `process-${process.pid}` }),
  ];
  const queue = BullModule.registerQueue({ name: 'mail' });
  if (!isNested)
    return { imports: withLocks([...connections, queue]), providers: [ReportsService, ownPool, MailProcessor, work] };
  const feature = classWith(Module({ imports: withLocks([queue]), providers: [MailProcessor, work] }));
  return {
    imports: withLocks([classWith(Module({ imports: connections })), feature]),
    providers: [ReportsService, ownPool],
  };
};
