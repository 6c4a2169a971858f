/** `cluster.crash` of `lockd/testing` beside real databases. */
import { sqlFence } from '@lockd/client/fencing';
import { installedServers, startServer } from '@lockd/example-databases';
import { testCluster } from 'lockd/testing';
import mysql from 'mysql2/promise';
import pg from 'pg';
import { expect, onTestFinished, test } from 'vitest';

interface Connection {
  query(sql: string): Promise<unknown>;
}

test.each(installedServers())('a crash rolls back an open fence.transaction in $name', async (program) => {
  const server = await startServer(program);
  const isPg = program.name === 'PostgreSQL';
  if (!isPg) {
    const admin = await mysql.createConnection({ socketPath: server.socket, user: 'root' });
    await admin.query('CREATE DATABASE shop').finally(() => admin.end());
  }
  const pool = isPg
    ? new pg.Pool({ host: server.socket, user: 'postgres', database: 'postgres' })
    : mysql.createPool({ socketPath: server.socket, user: 'root', database: 'shop' });
  const cluster = await testCluster();
  onTestFinished(async () => {
    await Promise.all([cluster.close(), pool.end()]);
    await server.stop();
  });
  const fence = sqlFence(isPg ? 'postgresql' : 'mysql');
  const plain: Connection = pool;
  await plain.query(fence.createTable);
  await plain.query('CREATE TABLE sales (seat int PRIMARY KEY, buyer text)');
  const [first, second] = [await cluster.connect(), await cluster.connect()];
  const hold = await first.keyed.acquire('seat:1', { lease: '10m' });
  const sell = (lock: { name: string; token: number }, buyer: string, then?: () => unknown) =>
    fence.transaction<Connection, unknown>(pool, lock, async (db) => {
      await db.query(`INSERT INTO sales VALUES (1, '${buyer}')`);
      await then?.();
    });

  let hasSettled = false;
  await new Promise<void>((onCrash) => {
    const crash = () => (onCrash(), cluster.crash(first));
    void first.keyed.withLock(hold, (lock) => sell(lock, 'first', crash)).finally(() => (hasSettled = true));
  });
  await cluster.advance('25s');
  await second.keyed.withLock(hold, (lock) => sell(lock, 'second'));

  const result = await plain.query('SELECT buyer FROM sales');
  expect(isPg ? (result as pg.QueryResult).rows : (result as unknown[])[0]).toEqual([{ buyer: 'second' }]);
  expect(hasSettled).toBe(false);
});
