import { Injectable, Logger, type OnApplicationBootstrap, type OnModuleDestroy } from '@nestjs/common';
import type { ScheduledJob } from 'lockd/client';
import { Locks } from 'lockd/nestjs';
import { work } from './work.js';

@Injectable()
export class ReportsService implements OnApplicationBootstrap, OnModuleDestroy {
  private readonly logger = new Logger(ReportsService.name);
  private job?: ScheduledJob;

  constructor(private readonly locks: Locks) {}

  onApplicationBootstrap(): void {
    this.job = this.locks.schedule(
      'report',
      '*/5 * * * * *',
      { maxHold: '5m', onError: (error) => this.logger.error(error) },
      (tick) => work(`report/${tick.scheduledAt.toISOString()}`, tick),
    );
  }

  onModuleDestroy(): void {
    void this.job?.stop();
  }
}
