import { connect, type LockClient } from '@lockd/client';
import { until } from '@lockd/testkit';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { LockNode } from '../../src/node/lock-node.ts';
import { realClock } from '../../src/support/clock.ts';
import { TestNodes } from '../support/nodes.ts';
import { aborted } from '../with-clients/spread/spread-fixture.ts';
import { LACKS_CHROMIUM, useBrowser } from './browser.ts';

describe.skipIf(LACKS_CHROMIUM)('the dashboard of a spread and an election', { timeout: 120_000 }, () => {
  const browser = useBrowser();
  const clients: LockClient[] = [];
  let cluster: TestNodes;
  let node: LockNode;

  beforeAll(async () => {
    cluster = await TestNodes.start(1, {}, { clock: realClock });
    node = await cluster.leader();
    let items: number[] = [];
    const spreads = [];
    for (const app of ['one', 'two']) {
      const client = await connect({
        endpoints: [node.clientUrl],
        prefix: 'shop/',
        sessionTtl: '5m',
        metadata: { app },
      });
      clients.push(client);
      void client.election('poller').run(aborted);
      spreads.push(client.spread('sync', { items: () => items, every: '200ms' }, (_, term) => aborted(term)));
      await until('the member', async () => (await client.inspect('sync')).holderCount === clients.length);
    }
    // More than one response lists.
    items = Array.from({ length: 1200 }, (_, id) => id);
    const owned = spreads.map((spread) => () => spread.owned.length);
    await until('equal shares', () => owned.every((count) => count() === 600), 100_000);
  }, 120_000);

  afterAll(async () => {
    await Promise.all(clients.map((client) => client.close()));
    await cluster.stop();
  });

  test('the page of the spread has its instances and their shares, and leads to the owner of an item', async () => {
    const { page, screenshot, overflow } = await browser.open(node, { view: 'lock/shop/sync', width: 390 });
    await page.getByLabel('Why').getByText('shop/sync is a spread of 1200 items over 2 instances.').waitFor();
    expect(await page.locator('[data-title=Items]').allTextContents()).toEqual(['600', '600']);
    expect(await page.locator('[data-title=Instance]').allTextContents()).toEqual(
      ['app=one', 'app=two'].map((label) => expect.stringContaining(label)),
    );
    expect([await page.locator('main').textContent(), await overflow()]).toEqual([
      expect.not.stringContaining('lockd.'),
      0,
    ]);
    await screenshot('spread');

    await page.getByRole('link', { name: 'Items and their owners' }).click();
    await page.getByRole('link', { name: 'shop/sync/0', exact: true }).click();
    await page
      .getByLabel('Why')
      .getByText(/is an item of the spread shop\/sync, owned .*by /)
      .waitFor();
    await screenshot('spread-item');
    await page.getByRole('link', { name: 'shop/sync', exact: true }).click();
    await page.getByRole('heading', { name: 'Shares' }).waitFor();
  });

  test('an election is labelled in the overview, in the list and on its page, and its leader has a process ID', async () => {
    const { page, screenshot } = await browser.open(node);
    const row = page.locator('.card', { hasText: 'Most contended locks' }).getByRole('row', { name: 'shop/poller' });
    await row.getByText('election', { exact: true }).waitFor();
    expect(await row.locator('[data-title=Holder]').textContent()).toContain(`pid ${process.pid}`);
    await screenshot('election-overview');
    await page.getByRole('searchbox').fill('poller');
    await page.locator('.badge').getByText('election', { exact: true }).waitFor();
    await page.getByRole('link', { name: 'shop/poller' }).first().click();
    await page.getByLabel('Why').getByText('shop/poller is an election, led').waitFor();
    await page.getByRole('heading', { name: 'Candidates' }).waitFor();
    await screenshot('election');
  });

  test('the order of the overview is in the URL', async () => {
    const { page } = await browser.open(node);
    await page.getByRole('button', { name: 'Sort by grants' }).click();
    await page.getByRole('heading', { name: 'Most granted locks' }).waitFor();
    await page.reload();
    await page.getByRole('heading', { name: 'Most granted locks' }).waitFor();
  });
});
