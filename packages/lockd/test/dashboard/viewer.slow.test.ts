import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@lockd/client';
import { until } from '@lockd/testkit';
import { describe, expect, onTestFinished, test } from 'vitest';
import { accessText, tokenOf } from '../security/access-fixture.ts';
import { TestNodes } from '../support/nodes.ts';
import { LACKS_CHROMIUM, useBrowser } from './browser.ts';

describe.skipIf(LACKS_CHROMIUM)('the dashboard with a credential that may see one prefix', () => {
  const browser = useBrowser();

  test('the dashboard shows only the locks that its credential may see, and returns to the login form when the credential is removed', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockd-access-'));
    const accessFile = join(directory, 'access.json');
    writeFileSync(accessFile, accessText({ viewer: { see: 'billing/' } }));
    const cluster = await TestNodes.start(1, { accessFile, clientToken: 'root' });
    onTestFinished(async () => {
      await cluster.stop();
      rmSync(directory, { recursive: true, force: true });
    });
    const node = await cluster.leader();
    const options = { endpoints: [node.clientUrl], credentials: 'root' };
    await using both = await connect(options);
    await using other = await connect({ ...options, metadata: { team: 'hidden' } });
    await other.acquire('hidden/1');
    await other.limiter('hidden/api', { concurrency: 1 }).pause('1h');
    other.spread('hidden/sync', { items: [1], onError: () => {} }, () => Promise.reject(new Error('broken')));
    await other.limiter('billing/api', { concurrency: 1 }).pause('1h');
    await both.acquire('billing/1');
    both.acquire('hidden/1', { wait: '1h' }).catch(() => {});
    await until('the waiter', () => node.status().waiting === 1);

    const { page, screenshot, overflow } = await browser.open(node);
    await page.getByLabel('Auth token').fill(tokenOf('viewer'));
    await page.getByRole('button', { name: 'Sign in' }).click();
    const link = page.getByRole('link', { name: 'billing/1' }).first();
    const expectNothingHidden = async (): Promise<void> => {
      expect(await page.locator('#app').textContent()).not.toContain('hidden');
      expect(await page.getByRole('alert').count()).toBe(0);
    };
    await page.getByRole('heading', { name: 'Healthy' }).waitFor();
    await page.getByText('The credential viewer sees only locks that start with billing/').waitFor();
    await page.getByText('The limiter billing/api is paused.').waitFor();
    await expectNothingHidden();
    await page.getByRole('link', { name: 'Sessions' }).click();
    await page.getByText('1 open').waitFor();
    await expectNothingHidden();
    await page.getByRole('link', { name: 'Locks', exact: true }).click();
    await page.getByText('1 open').waitFor({ state: 'detached' });
    await link.waitFor();
    await expectNothingHidden();
    await link.click();
    expect(await page.getByLabel('Why').textContent()).toMatch(/^billing\/1 is held/);
    await expectNothingHidden();
    await page.getByRole('link', { name: 'Overview' }).click();
    await page.getByRole('button', { name: 'Sort by grants' }).click();
    await link.waitFor();
    await expectNothingHidden();

    await using viewer = await connect({ ...options, credentials: tokenOf('viewer') });
    for (let count = 0; count < 3; count++) await viewer.acquire('billing/2').catch(() => {});
    await other.acquire('billing/1', { steal: true });
    await page.getByRole('heading', { name: 'Refusing requests' }).waitFor();
    await expect.poll(() => page.locator('.bars strong').allTextContents()).toEqual(['3', '1']);
    await page.locator('.card', { hasText: 'Latest losses' }).getByRole('link', { name: 'billing/1' }).waitFor();
    expect(await page.locator('.ticks').textContent()).toMatch(/(\d\d:\d\d:\d\d.*){4}/);
    const [card, axis] = [
      await page.locator('.card:has(.ticks)').boundingBox(),
      await page.locator('.ticks').boundingBox(),
    ];
    expect(axis?.y).toBeLessThan((card?.y ?? 0) + (card?.height ?? 0));
    await screenshot('viewer');
    await page.setViewportSize({ width: 390, height: 600 });
    expect(await overflow()).toBe(0);

    writeFileSync(accessFile, '{}');
    await page.getByText('was removed from the access file').waitFor();
    await page.getByLabel('Auth token').waitFor();
  }, 120_000);
});
