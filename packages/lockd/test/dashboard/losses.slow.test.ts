import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type LockClient } from '@lockd/client';
import { until } from '@lockd/testkit';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { ClusterHistory } from '../../src/diagnostics/cluster-history.ts';
import type { LockNode } from '../../src/node/lock-node.ts';
import { realClock } from '../../src/support/clock.ts';
import { TestNodes } from '../support/nodes.ts';
import { LACKS_CHROMIUM, useBrowser } from './browser.ts';

describe.skipIf(LACKS_CHROMIUM)('the losses in the dashboard', { timeout: 120_000 }, () => {
  const browser = useBrowser();
  let cluster: TestNodes;
  let node: LockNode;
  let client: LockClient;

  async function lose(name: string, count = 1): Promise<void> {
    for (let loss = 0; loss < count; loss++) {
      await client.acquire(name);
      await (await client.acquire(name, { steal: true })).release();
    }
  }

  beforeAll(async () => {
    cluster = await TestNodes.start(1, {}, { clock: realClock });
    node = await cluster.leader();
    client = await connect({ endpoints: [node.clientUrl], sessionTtl: '5m', onReleaseError: () => {} });
    await until('the latest level', async () => ((await client.status()).level ?? 0) >= 4);
    await lose('rare');
    await lose('frequent', 14);
  }, 120_000);

  afterAll(async () => {
    await client.close({ force: true });
    await cluster.stop();
  });

  test('the overview has one row for each lock, which leads to all its losses, in pages', async () => {
    const { page, screenshot } = await browser.open(node);
    const card = page.locator('.card', { hasText: 'Latest losses' });
    await card.getByRole('link', { name: 'and 13 earlier losses' }).waitFor();
    expect(await card.locator('.name').allTextContents()).toEqual(['frequent', 'rare']);
    await screenshot('losses-grouped');
    await card.getByRole('link', { name: 'and 13 earlier losses' }).click();
    await card.getByText('1 to 10 of 14').waitFor();
    await card.getByRole('button', { name: 'Earlier' }).click();
    await card.getByText('11 to 14 of 14').waitFor();
    await page.reload();
    await card.getByText('11 to 14 of 14').waitFor();
    expect(await card.locator('tbody tr').count()).toBe(4);
    await screenshot('losses-pages');
  });

  test('the link to a loss shows it, although 70 holds overlap it and have ended later', async () => {
    const permits = client.semaphore('busy', { limit: 100 });
    const others = await Promise.all(Array.from({ length: 70 }, () => permits.acquire()));
    const lost = await permits.acquire({ maxHold: 250 });
    await until('the loss', async () => lost.signal.aborted && (await client.inspect('busy')).holderCount === 70);
    // Only holds of over a second are recorded, and a node notes their start within a few seconds.
    await sleep(6000);
    await Promise.all(others.map((permit) => permit.release()));

    const { page, screenshot } = await browser.open(node);
    await page.locator('.card', { hasText: 'Latest losses' }).getByRole('link', { name: 'busy' }).click();
    const ends = page.locator('.card', { hasText: 'History' }).locator('[data-title=End]');
    await expect
      .poll(async () => (await ends.allTextContents()).slice(0, 2))
      .toEqual(['lost: maxHold expired', 'released']);
    await page.reload();
    await ends.getByText('lost: maxHold expired').waitFor();
    expect(await page.getByLabel('Up to').inputValue()).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d$/);
    await screenshot('loss-link');
    await page.getByRole('link', { name: 'Show the latest' }).click();
    await expect.poll(async () => new Set(await ends.allTextContents())).toEqual(new Set(['released']));
    expect(await page.getByLabel('Up to').inputValue()).toBe('');

    await page.getByLabel('Up to').fill('2020-01-01T03:10');
    await page.getByText('No holds are recorded.').waitFor();
    await page.reload();
    await page.getByText('No holds are recorded.').waitFor();
    expect(await page.getByLabel('Up to').inputValue()).toBe('2020-01-01T03:10');
  });

  test('when a missing node returns, the page reads its older records, and its note ends', async () => {
    // oxlint-disable-next-line typescript/unbound-method -- it is applied to the node's history below
    const { collect } = ClusterHistory.prototype;
    let isDown = true;
    // A second node that alone has recorded a loss, an hour ago.
    const spy = vi.spyOn(ClusterHistory.prototype, 'collect');
    spy.mockImplementation(async function (this: ClusterHistory, members, query) {
      const found = await collect.call(this, members, query);
      const [hold] = found?.holds ?? [];
      if (found === undefined || hold === undefined) return found;
      if (isDown) return { ...found, missingNodes: ['n2'] };
      const old = { ...hold, name: 'old', since: hold.since - 3_600_000, until: hold.until - 3_600_000 };
      const holds = old.until >= query.since ? [...found.holds, old] : found.holds;
      return { ...found, holds, nodes: [...found.nodes, 'n2'] };
    });
    onTestFinished(() => spy.mockRestore());
    const { page } = await browser.open(node);
    const note = page.getByText('Records of n2 may be missing.');
    await note.waitFor();
    isDown = false;
    await page.getByRole('link', { name: 'old', exact: true }).waitFor();
    expect(await note.count()).toBe(0);
  });
});
