import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { LocksModule } from './locks.module.js';
import { OrdersController } from './orders.controller.js';
import { ReportsService } from './reports.service.js';

@Module({
  imports: [LocksModule],
  controllers: [OrdersController],
  providers: [ReportsService],
})
class AppModule {}

const app = await NestFactory.create(AppModule);
app.enableShutdownHooks();
await app.listen(process.env.PORT ?? 3000, process.env.HOST ?? '127.0.0.1');
