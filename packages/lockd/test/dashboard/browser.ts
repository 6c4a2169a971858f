import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { delimiter, join } from 'node:path';
import { WAIT_MS } from '@lockd/testkit';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect } from 'vitest';

const CHROMIUM = ['google-chrome', 'chromium']
  .flatMap((name) => (process.env['PATH'] ?? '').split(delimiter).map((folder) => join(folder, name)))
  .find((file) => existsSync(file));
export const LACKS_CHROMIUM: boolean = CHROMIUM === undefined;
/** If set, tests write screenshots into this folder. */
export const SCREENSHOTS: string | undefined = process.env['SCREENSHOTS'];

const PREFIX = '/tools/lockd/';

interface OpenOptions {
  readonly width?: number;
  /** The fragment of the URL. */
  readonly view?: string;
}

export interface Tab {
  readonly page: Page;
  /** URLs of the WebSockets that the page has opened. */
  readonly sockets: readonly string[];
  /** Cuts or restores the page's connection to the node. */
  readonly setReachable: (isReachable: boolean) => void;
  /** Pixels by which the page or any card overflows horizontally. */
  readonly overflow: () => Promise<number>;
  /** With SCREENSHOTS, writes the page at desktop and phone width, and in dark mode. */
  readonly screenshot: (name: string) => Promise<void>;
}

/**
 * Runs a Chromium for the tests of a file. Each page reaches its node through a port of its own and under a path
 * prefix. A test fails if its page reports an error, or requests any other URL.
 */
export function useBrowser(): { open(node: { readonly clientUrl: string }, options?: OpenOptions): Promise<Tab> } {
  let browser: Browser;
  const cleanups: (() => unknown)[] = [];
  const problems: string[] = [];
  beforeAll(async () => {
    browser = await (await import('playwright-core')).chromium.launch({ executablePath: CHROMIUM as string });
  }, 120_000);
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0)) await cleanup();
    expect(problems.splice(0)).toEqual([]);
  });
  afterAll(() => browser.close());

  return {
    async open({ clientUrl }, { width = 1200, view = '' } = {}) {
      const proxy = await startProxy(Number(new URL(clientUrl).port));
      const viewport = { width, height: 800 };
      const page = await browser.newPage({ viewport });
      page.setDefaultTimeout(WAIT_MS);
      cleanups.push(() => page.close(), proxy.stop);
      const own = `//127.0.0.1:${proxy.port}${PREFIX}`;
      const sockets: string[] = [];
      const check = (url: string): unknown => url === `http:${own}` || url === `ws:${own}` || problems.push(url);
      page.on('request', (request) => check(request.url().replace(/#.*/, '')));
      page.on('websocket', (socket) => sockets.push(socket.url()) && check(socket.url()));
      page.on('pageerror', (error) => problems.push(String(error)));
      page.on('console', (message) => {
        if (message.type() === 'error' && !message.text().startsWith('WebSocket connection'))
          problems.push(message.text());
      });
      await page.goto(`http:${own}#${view}`);
      return {
        page,
        sockets,
        setReachable: proxy.setReachable,
        overflow: () =>
          page.evaluate(
            "Math.max(...[...document.querySelectorAll('html, .card')].map((each) => each.scrollWidth - each.clientWidth))",
          ),
        async screenshot(name) {
          if (SCREENSHOTS === undefined) return;
          for (const [suffix, shotWidth, colorScheme] of [
            ['-phone', 390, 'light'],
            ['-dark', 1200, 'dark'],
            ['', 1200, 'light'],
          ] as const) {
            await page.setViewportSize({ width: shotWidth, height: 600 });
            await page.emulateMedia({ colorScheme });
            await page.screenshot({ path: join(SCREENSHOTS, `${name}${suffix}.png`), fullPage: true });
          }
          await page.setViewportSize(viewport);
        },
      };
    },
  };
}

/** Starts a TCP proxy to the node, which removes the path prefix from each request and can simulate an outage. */
async function startProxy(nodePort: number) {
  const sockets = new Set<Socket>();
  let isReachable = true;
  const server = createServer((socket) => {
    if (!isReachable) return void socket.destroy();
    const node = connect(nodePort, '127.0.0.1');
    sockets.add(socket);
    socket.on('data', (chunk) => node.write(chunk.toString('latin1').replace(`GET ${PREFIX}`, 'GET /'), 'latin1'));
    node.pipe(socket);
    node.on('error', () => socket.destroy());
    socket.on('error', () => {}).on('close', () => node.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const setReachable = (value: boolean): void => {
    isReachable = value;
    if (!value) for (const socket of sockets) socket.destroy();
  };
  const stop = (): void => {
    setReachable(false);
    server.close();
  };
  return { port: (server.address() as AddressInfo).port, setReachable, stop };
}
