// The shutdown that the NestJS guide of 0.12.0 taught, without LockdModule. Applications have copied it.
const { Inject } = require('@nestjs/common');
const { NestFactory } = require('@nestjs/core');
const { AppModule, moduleOf } = require('./app.module.cjs');
const work = require('./work.cjs');

const LOCKS = Symbol('locks');

class LocksShutdown {
  constructor(locks) {
    this.locks = locks;
  }

  onModuleDestroy() {
    void this.locks.cluster.leave();
  }

  async onApplicationShutdown() {
    await this.locks.close({ drain: work.limits.drain, handover: '8s' });
  }
}
Inject(LOCKS)(LocksShutdown, undefined, 0);

const providers = [{ provide: LOCKS, useFactory: work.openLocks }, LocksShutdown];
const LocksModule = moduleOf({ providers, exports: [LOCKS] });
const RootModule = moduleOf({ imports: [AppModule, LocksModule], providers: [LocksShutdown] });

async function main() {
  const app = await NestFactory.create(RootModule, { logger: ['error', 'warn'] });
  await app.enableShutdownHooks().listen(work.settings.port, '127.0.0.1');
  work.startBatch();
}
void main();
