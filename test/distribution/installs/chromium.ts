import { mkdirSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { chromium, openPage } from '../../../scripts/lib/chromium.ts';
import { execute } from '../../../scripts/lib/run.ts';
import { binary, write } from './programs.ts';

const LOADS_MAX_MS = 60_000;

/** Builds a page with Vite, opens it in Chromium, and waits for the fencing token that the page reports. */
export async function inChromium(project: string, endpoints: readonly string[]): Promise<void> {
  if (chromium === undefined) throw Object.assign(new Error('there is no Chromium on PATH'), { isNotShown: true });
  const folder = write(project, 'page', {
    'index.html': '<!doctype html><script type="module" src="./page.js"></script>',
    'page.js': `import { connect } from 'lockd/client';
      const report = (text) => fetch('/report', { method: 'POST', body: text });
      try {
        const client = await connect({ endpoints: ${JSON.stringify(endpoints)}, credentials: 'secret' });
        const limiter = client.limiter('page-api', { concurrency: 1, rates: { tokens: { rate: 1e6, per: '1s', defaultCost: 1e6 } } });
        await limiter.pause('200ms');
        const hold = await limiter.run(() => client.keyed.acquire('page', { lease: '1m' }));
        const token = await limiter.run(() => client.keyed.withLock(hold, (lock) => lock.token));
        await client.withLock('page', (lock) => report(lock.token > token ? 'token ' + lock.token : 'an older token'));
      } catch (error) {
        await report(String(error));
      }`,
  });
  await execute(binary(project, 'vite'), ['build', '--target', 'esnext', '--logLevel', 'error'], folder);

  const { promise, resolve } = Promise.withResolvers<string>();
  const server = createServer((request, response) => {
    if (request.method === 'POST') {
      void request.toArray().then((chunks) => {
        resolve(chunks.join(''));
        response.end();
      });
      return;
    }
    const path = new URL(request.url!, 'http://localhost').pathname;
    try {
      const content = readFileSync(join(folder, 'dist', path === '/' ? 'index.html' : path));
      response.setHeader('content-type', path.endsWith('.js') ? 'text/javascript' : 'text/html');
      response.end(content);
    } catch {
      response.writeHead(404).end();
    }
  });
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening));
  const profile = join(folder, 'profile');
  mkdirSync(profile);
  const close = openPage(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`, profile);
  const timer = setTimeout(() => resolve('the page said nothing'), LOADS_MAX_MS);
  const said = await promise;
  clearTimeout(timer);
  await close();
  server.closeAllConnections();
  server.close();
  if (!/^token \d+$/.test(said)) throw new Error(said);
}
