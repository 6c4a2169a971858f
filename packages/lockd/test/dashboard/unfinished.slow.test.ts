import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { realClock } from '../../src/support/clock.ts';
import { failInvoices } from '../support/failed-items.ts';
import { TestNodes } from '../support/nodes.ts';
import { LACKS_CHROMIUM, useBrowser } from './browser.ts';

describe.skipIf(LACKS_CHROMIUM)('the dashboard of a tick with failed items', { timeout: 120_000 }, () => {
  const browser = useBrowser();

  test('leads from the list to the items, shows them as text, and shows a pending rerun', async () => {
    vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    const cluster = await TestNodes.start(1, {}, { clock: realClock });
    onTestFinished(() => cluster.stop());
    const node = await cluster.leader();
    const { client, job, due } = await failInvoices({ endpoints: [node.clientUrl], sessionTtl: '5m' });
    const { page, screenshot } = await browser.open(node, { view: 'schedules' });
    await page.getByText('1 unfinished tick').waitFor();
    await page.getByRole('link', { name: 'billing/invoices' }).click();
    const card = page.locator('section', { has: page.getByRole('heading', { name: 'Unfinished ticks' }) });
    await card.getByText('charge: 2 failed with Error (code E402), which is not retried: c2, "<b>').waitFor();
    expect(await card.textContent()).toContain(`lockd schedules rerun billing/invoices --tick ${due.toISOString()}`);
    await job.stop();
    await client.rerunSchedule('billing/invoices');
    await card.getByText('waits for an instance to start it').waitFor();
    await screenshot('unfinished');
  });
});
