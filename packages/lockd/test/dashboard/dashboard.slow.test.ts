/**
 * Drives the dashboard of a busy cluster in Chromium. With SCREENSHOTS=DIR it also makes the README's image,
 * `dashboard.png`.
 */
import os from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type LockClient } from '@lockd/client';
import { until } from '@lockd/testkit';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { LockNode } from '../../src/node/lock-node.ts';
import { sleep as sleepOn } from '../../src/support/clock.ts';
import { TestNodes } from '../support/nodes.ts';
import { StoppableClock } from '../support/stoppable-clock.ts';
import { LACKS_CHROMIUM, SCREENSHOTS, type Tab, useBrowser } from './browser.ts';

const TOKEN = 'planted-secret';
/** The most contended lock. Its name sorts last, so it heads a list only if the list is not sorted by name. */
const HOT = 'stock:warehouse-7';

describe.skipIf(LACKS_CHROMIUM)('the dashboard of three nodes with 10,000 locks', { timeout: 120_000 }, () => {
  const browser = useBrowser();
  const clients: LockClient[] = [];
  const stopped = new AbortController();
  let cluster: TestNodes;
  let follower: LockNode;

  /** Connects a client that reports `program` and `host` as its identity. */
  async function connectAs(program: string, host: string): Promise<LockClient> {
    const { argv } = process;
    const hostname = vi.spyOn(os, 'hostname').mockReturnValue(host);
    process.argv = ['node', program];
    try {
      const endpoints = [...cluster.nodes.values()].map((node) => node.clientUrl);
      const client = await connect({
        endpoints,
        credentials: TOKEN,
        sessionTtl: '5m',
        releaseTimeout: 100,
        onReleaseError: () => {},
      });
      clients.push(client);
      return client;
    } finally {
      process.argv = argv;
      hostname.mockRestore();
    }
  }

  function keepBusy(client: LockClient, name: string, holdMs: number, pauseMs: number): void {
    const { signal } = stopped;
    const work = async (): Promise<void> => {
      for (let round = 0; ; round++) {
        await client.withLock(name, { signal }, () => sleep(holdMs));
        await sleep(pauseMs * (1 + Math.sin(round / 3)));
      }
    };
    work().catch(() => {});
  }

  async function signIn(view: string, width?: number): Promise<Tab> {
    const tab = await browser.open(follower, { view, ...(width === undefined ? {} : { width }) });
    await tab.page.getByLabel('Auth token').fill(TOKEN);
    await tab.page.getByRole('button', { name: 'Sign in' }).click();
    return tab;
  }

  beforeAll(async () => {
    const clock = new StoppableClock();
    cluster = await TestNodes.start(
      3,
      { clientToken: TOKEN, peerSecret: 's'.repeat(32), electionTimeoutMs: 2000, heartbeatMs: 200 },
      { clock },
    );
    const leaking = await connectAs('import.js', 'batch-1');
    await Promise.all(Array.from({ length: 10_000 }, (_, n) => leaking.acquire(`order:${10_000 + n}`)));
    const [web1, web2, worker] = [
      await connectAs('server.js', 'web-1'),
      await connectAs('server.js', 'web-2'),
      await connectAs('worker.js', 'jobs-1'),
    ];
    // Give the most contended lock three history entries: a long hold, a stolen one, and the current holder, which
    // itself waits for another lock. The hold must be long by the nodes' clock, which skips stalls.
    await web1.withLock(HOT, () => sleepOn(clock, 2500));
    await web2.acquire(HOT);
    await sleep(1500);
    const restock = () => worker.acquire('order:10007', { wait: '1h' });
    worker.withLock(HOT, { steal: true, metadata: { job: 'restock' } }, restock).catch(() => {});
    await until('the nested wait', async () => (await worker.inspect('order:10007')).waiterCount === 1);
    for (let n = 0; n < 200; n++) (n % 2 === 0 ? web1 : web2).acquire(HOT, { wait: '1h' }).catch(() => {});
    if (SCREENSHOTS !== undefined) {
      for (let n = 0; n < 40; n++) keepBusy(n % 2 === 0 ? web1 : web2, 'invoice:numbering', 100, 1500);
      for (let n = 0; n < 12; n++) keepBusy(n % 2 === 0 ? web1 : web2, 'invoice:2041', 300, 600);
      for (let n = 0; n < 3; n++) keepBusy(worker, 'report:daily', 2000, 0);
    }
    follower = await cluster.follower();
  }, 120_000);

  afterAll(async () => {
    stopped.abort();
    await Promise.all(clients.map((client) => client.close({ force: true })));
    await cluster.stop();
  });

  test('the dashboard’s overview shows the cluster’s health and the most contended lock, using one WebSocket', async () => {
    const { page, sockets, screenshot } = await signIn('');
    await page.getByRole('heading', { name: 'Healthy' }).waitFor();
    expect(await page.locator('.members .badge').allTextContents()).toEqual(
      ['n1', 'n2', 'n3'].map((name) => (cluster.nodes.get(name)?.isServing === true ? 'leader' : 'follower')),
    );
    const first = page.locator('tbody tr').first();
    await first.getByText(HOT).waitFor();
    expect(await first.locator('[data-title=Waiting]').textContent()).toBe('200');
    expect(await first.textContent()).toContain('worker.js on jobs-1');
    expect(await page.locator('.chart strong').first().textContent()).toMatch(/^10,00\d$/);
    await page.locator('.chart .line[d^=M]').first().waitFor({ state: 'attached' });
    // The first connection was refused for lack of an auth token.
    expect(sockets).toHaveLength(2);
    expect(await page.title()).toMatch(/^Healthy.* · lockd$/);
    // The 10,000 locks without waiters are not contended.
    expect(await page.getByRole('link', { name: /^order:\d/ }).allTextContents()).toEqual(['order:10007']);
    if (SCREENSHOTS !== undefined) await sleep(32_000);
    await screenshot('dashboard');
  });

  test('the dashboard’s lock page shows the holder, the wait queue and the history of a lock', async () => {
    const { page, screenshot, overflow } = await signIn('', 390);
    await page.getByRole('link', { name: HOT }).first().click();
    const why = await page.getByLabel('Why').textContent();
    expect(why).toMatch(/^stock:warehouse-7 is held .*by worker\.js on jobs-1.*200 requests are waiting/);
    expect(why).toMatch(/itself waiting for order:10007.*order:10007 is held .*by import\.js on batch-1/);
    await page.getByText('first 5 of 200').waitFor();
    await page.locator('.timeline').waitFor();
    expect(await page.locator('[data-title=End]').allTextContents()).toEqual([
      'still held',
      'lost: taken by force',
      'released',
    ]);
    expect(await page.locator('.timeline span:not(.gap)').count()).toBe(3);
    expect(await overflow()).toBe(0);
    await screenshot('lock');

    await page.getByRole('button', { name: 'Show more' }).click();
    await page.locator('[data-title=Position]').nth(199).waitFor();
    await page.getByLabel('Up to').fill('2020-01-01T03:10');
    await page.getByText('No holds are recorded.').waitFor();
  });

  test('the dashboard searches lock names by substring, and paginates the results', async () => {
    const { page, screenshot, overflow } = await signIn('', 390);
    await page.getByRole('searchbox').pressSequentially('DER:199');
    await page.getByRole('link', { name: 'order:19900' }).waitFor();
    await page.getByRole('button', { name: 'Next' }).click();
    await page.getByRole('link', { name: 'order:19999' }).waitFor();
    expect([await page.locator('tbody tr').count(), await overflow()]).toEqual([50, 0]);
    expect(await page.getByRole('button', { name: 'Next' }).isDisabled()).toBe(true);
    await page.getByRole('link', { name: 'order:19999' }).click();
    await page.getByLabel('Why').waitFor();
    await page.goBack();
    await page.getByText('page 2').waitFor();
    await page.getByRole('link', { name: 'order:19999' }).waitFor();
    await page.getByRole('searchbox').fill('stock');
    await page
      .locator('.card', { hasText: /^Locks that contain/ })
      .getByRole('link', { name: HOT })
      .waitFor();
    await screenshot('locks');
  });

  test('the dashboard sorts locks and sessions by the selected column, also at phone width', async () => {
    const { page, overflow } = await signIn('locks', 390);
    const first = page.locator('tbody tr').first();
    await page.getByRole('button', { name: 'Waiting' }).click();
    await first.getByText(HOT).waitFor();
    await page.getByRole('button', { name: 'Held for' }).click();
    await first.getByText('order:10000').waitFor();
    expect(await overflow()).toBe(0);
    await page.getByRole('link', { name: 'Sessions' }).click();
    await first.getByText('import.js').waitFor();
    await page.getByRole('button', { name: 'Waiting' }).click();
    await first.getByText('server.js').waitFor();
  });

  test('the dashboard lists the session with the most locks first', async () => {
    const { page, screenshot, overflow } = await signIn('sessions', 390);
    const first = page.locator('tbody tr').first();
    expect(await first.textContent()).toMatch(/^import\.js on batch-1.*order:10000/);
    expect([await first.locator('[data-title=Held]').textContent(), await overflow()]).toEqual(['10,000', 0]);
    await screenshot('sessions');
  });

  test('the dashboard marks its data as stale while it is disconnected, and clears the notice after it reconnects', async () => {
    const { page, setReachable, screenshot } = await signIn(`lock/${HOT}`);
    await page.getByLabel('Why').waitFor();
    setReachable(false);
    await page
      .getByRole('alert')
      .getByText(/^Disconnected: .* The data below is from \d\d:/)
      .waitFor();
    expect(await page.getByLabel('Why').isVisible()).toBe(true);
    await screenshot('disconnected');
    setReachable(true);
    await page.getByRole('alert').waitFor({ state: 'detached' });
  });

  test('the dashboard shows a stopped node as unreachable, and marks its data as stale while the cluster has no leader', async () => {
    stopped.abort();
    const { page, screenshot } = await signIn('');
    const leader = await cluster.leader();
    const other = [...cluster.nodes.values()].find((node) => node !== leader && node !== follower) as LockNode;
    await cluster.stopNode(other.name);
    await page.getByRole('heading', { name: 'Degraded' }).waitFor();
    expect(await page.locator('.members li', { hasText: 'unreachable' }).locator('strong').textContent()).toBe(
      other.name,
    );
    expect(await page.getByRole('alert').count()).toBe(0);
    await screenshot('node-down');

    await page.getByRole('link', { name: 'Locks', exact: true }).click();
    await page.getByRole('link', { name: 'order:10049' }).scrollIntoViewIfNeeded();
    await cluster.stopNode(leader.name);
    const notice = page
      .getByRole('alert')
      .getByText(/^No leader: .* locks cannot be granted .* The data below is from \d\d:/);
    // The notice is in the viewport although the page is scrolled to its end.
    expect((await notice.boundingBox())?.y).toBeGreaterThan(0);
    expect((await notice.boundingBox())?.y).toBeLessThan(100);
    expect(await page.locator('.stale .data tbody tr').count()).toBe(50);
    await page.getByRole('link', { name: 'Overview' }).click();
    await page.getByRole('heading', { name: 'No leader' }).waitFor();
    await screenshot('no-leader');

    await cluster.startNode(other.name);
    await page.getByRole('heading', { name: 'Degraded' }).waitFor();
    await page.getByRole('alert').waitFor({ state: 'detached' });
  });
});
