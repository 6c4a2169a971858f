import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { freePorts } from '@lockd/example-support/ports';
import { expect, onTestFinished, test } from 'vitest';

test('if an order fails, the log has the cause and the response does not', async () => {
  const locksPort = await freePorts(3);
  const [httpPort, databasePort] = [locksPort + 1, locksPort + 2];
  const folder = mkdtempSync(join(tmpdir(), 'lockd-shop-'));
  const database = createServer((_, response) => response.writeHead(409).end()).listen(databasePort, '127.0.0.1');
  const shop = spawn(process.execPath, [fileURLToPath(new URL('../server.ts', import.meta.url))], {
    env: {
      ...process.env,
      LOCKD_PEERS: 'this-machine',
      LOCKS_PORT: `${locksPort}`,
      XDG_STATE_HOME: folder,
      HOST: '127.0.0.1',
      PORT: `${httpPort}`,
      DATABASE_URL: `http://127.0.0.1:${databasePort}`,
    },
  });
  const log = text(shop.stderr);
  onTestFinished(async () => {
    shop.kill('SIGKILL');
    database.close();
    await log;
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  });
  // The shop prints its state when it is ready. If it exits instead, the failure shows its log.
  expect(String(await Promise.race([once(shop.stdout, 'data'), log]))).toContain('{"state":');

  const response = await fetch(`http://127.0.0.1:${httpPort}/orders/1`, { method: 'PUT' });

  expect([response.status, await response.text()]).toEqual([500, 'internal error']);
  shop.kill('SIGTERM');
  expect(await log).toContain('the database has rejected fencing token');
});
