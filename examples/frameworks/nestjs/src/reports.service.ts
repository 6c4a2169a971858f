import { Inject, Injectable, Logger, type OnApplicationBootstrap } from '@nestjs/common';
import type { LockClient } from 'lockd/client';
import { LOCKS } from './locks.module.js';
import { work } from './work.js';

@Injectable()
export class ReportsService implements OnApplicationBootstrap {
  private readonly logger = new Logger(ReportsService.name);

  constructor(@Inject(LOCKS) private readonly locks: LockClient) {}

  onApplicationBootstrap(): void {
    this.locks.schedule('report', '*/5 * * * * *', { onError: (error) => this.logger.error(error) }, (tick) =>
      work(`report/${tick.scheduledAt.toISOString()}`, tick),
    );
  }
}
