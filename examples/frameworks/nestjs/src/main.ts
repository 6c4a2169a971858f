import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { LocksModule, LocksShutdown } from './locks.module.js';
import { OrdersController } from './orders.controller.js';
import { ReportsService } from './reports.service.js';

@Module({
  imports: [LocksModule],
  controllers: [OrdersController],
  providers: [ReportsService],
})
class AppModule {}

// NestJS shuts the root module down first. Add your own modules and providers to AppModule, not here.
@Module({ imports: [AppModule, LocksModule], providers: [LocksShutdown] })
class RootModule {}

const app = await NestFactory.create(RootModule);
app.enableShutdownHooks();
await app.listen(process.env.PORT ?? 3000, process.env.HOST ?? '127.0.0.1');
