import { Controller, Post } from '@nestjs/common';
import { Locks } from 'lockd/nestjs';
import { work } from './work.js';

@Controller('orders')
export class OrdersController {
  constructor(private readonly locks: Locks) {}

  @Post()
  order(): Promise<{ token: number }> {
    return this.locks.withLock('stock', async (lock) => {
      await work('order', lock);
      return { token: lock.token };
    });
  }
}
