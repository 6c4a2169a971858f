import { connect, type LockClient } from '@lockd/client';
import { until } from '@lockd/testkit';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { LockNode } from '../../src/node/lock-node.ts';
import { realClock } from '../../src/support/clock.ts';
import { TestNodes } from '../support/nodes.ts';
import { LACKS_CHROMIUM, useBrowser } from './browser.ts';

describe.skipIf(LACKS_CHROMIUM)('the dashboard of a limiter with a backlog', { timeout: 120_000 }, () => {
  const browser = useBrowser();
  let cluster: TestNodes;
  let node: LockNode;
  let client: LockClient;

  beforeAll(async () => {
    cluster = await TestNodes.start(1, {}, { clock: realClock });
    node = await cluster.leader();
    client = await connect({ endpoints: [node.clientUrl], prefix: 'shop/', sessionTtl: '5m' });
    const limiter = client.limiter('api', { rate: 2, per: '1h' });
    for (let count = 0; count < 50; count++) limiter.run(() => {}).catch(() => {});
    await until('two starts', () => limiter.backlog === 48);
  }, 120_000);

  afterAll(async () => {
    await client.close();
    await cluster.stop();
  });

  test('the list calls it a limiter, and shows no number of waiters', async () => {
    const { page } = await browser.open(node, { view: 'locks' });
    await page.getByText('recent starts of the limiter shop/api').waitFor();
    expect(await page.locator('td[data-title=Waiting]').allTextContents()).toEqual(['–', '–']);
    expect(await page.locator('main').textContent()).not.toContain('semaphore');
  });

  test('the overview leads through its rate to the limiter, whose page names the rate, and then the pause', async () => {
    const { page, screenshot } = await browser.open(node);
    await page.getByRole('link', { name: 'shop/api/rate', exact: true }).click();
    const why = page.getByRole('list', { name: 'Why' });
    await why.getByText('has the recent starts of the limiter shop/api').waitFor();
    expect(await why.textContent()).not.toContain('--force');
    await page.getByRole('link', { name: 'shop/api', exact: true }).click();
    await why.getByText('shop/api is held').waitFor();
    await why.getByText('Calls of 1 instance wait for the rate').waitFor();
    await screenshot('limiter');
    await client.limiter('api', { rate: 2, per: '1h' }).pause('1h');
    await why.getByText('An instance has paused it').waitFor();
  });
});
