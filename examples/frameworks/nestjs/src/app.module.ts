import { Module } from '@nestjs/common';
import { embed } from 'lockd';
import { LockdModule } from 'lockd/nestjs';
import { OrdersController } from './orders.controller.js';
import { ReportsService } from './reports.service.js';

async function openLocks() {
  const locks = await embed({ peers: process.env.LOCKD_PEERS, secret: process.env.LOCKD_SECRET });
  await locks.cluster.settled();
  return locks;
}

@Module({
  imports: [LockdModule.forRootAsync({ useFactory: openLocks, handover: '8s' })],
  controllers: [OrdersController],
  providers: [ReportsService],
})
export class AppModule {}
