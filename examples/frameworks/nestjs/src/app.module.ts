import { Inject, Injectable, Module, type OnApplicationShutdown, type OnModuleDestroy } from '@nestjs/common';
import { type EmbeddedClient, embed } from 'lockd';

export const LOCKS = Symbol('locks');

async function openLocks(): Promise<EmbeddedClient> {
  const locks = await embed({
    peers: process.env.LOCKD_PEERS,
    secret: process.env.LOCKD_SECRET,
    minVoters: 3,
    port: process.env.LOCKS_PORT,
    dataDir: process.env.LOCKD_DATA_DIR,
    releaseTimeout: '2s',
  });
  await locks.cluster.settled();
  return locks;
}

@Injectable()
export class LocksShutdown implements OnModuleDestroy, OnApplicationShutdown {
  constructor(@Inject(LOCKS) private readonly locks: EmbeddedClient) {}

  onModuleDestroy(): void {
    void this.locks.cluster.leave();
  }

  async onApplicationShutdown(): Promise<void> {
    await this.locks.close({ drain: Number(process.env.DRAIN_MS ?? 3000), handover: '8s' });
  }
}

@Module({ providers: [{ provide: LOCKS, useFactory: openLocks }, LocksShutdown], exports: [LOCKS] })
export class LocksModule {}
