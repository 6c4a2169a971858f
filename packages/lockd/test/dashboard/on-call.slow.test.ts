/** The questions of an operator on call, asked of the dashboard in Chromium and of `lockd why`. */
import { until } from '@lockd/testkit';
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { failInvoicesOf } from '../support/failed-items.ts';
import { commandIn, HOSTILE_PREFIX, LACKS_BASH, pastedArguments } from '../support/shell.ts';
import { LACKS_CHROMIUM, useBrowser } from './browser.ts';
import { embeddedSite, type Site, standaloneSite } from './sites.ts';

const PHONE = 390;

const SITES = [
  { title: 'standalone nodes', start: standaloneSite, tags: [] },
  { title: 'embedded instances', start: embeddedSite, tags: ['full'] },
];

for (const { title, start, tags } of SITES)
  describe.skipIf(LACKS_CHROMIUM || LACKS_BASH)(`on call for ${title}`, { timeout: 120_000, tags }, () => {
    const browser = useBrowser();
    let site: Site;

    beforeAll(async () => {
      site = await start(browser);
    }, 120_000);
    beforeEach(() => void vi.spyOn(process, 'emitWarning').mockReturnValue());
    afterAll(() => site.stop(), 120_000);

    test('the commands on the page of a schedule with a prefix can be pasted', async () => {
      const client = await site.connect({ prefix: HOSTILE_PREFIX });
      const { repair } = await failInvoicesOf(client);
      const name = `${HOSTILE_PREFIX}billing/invoices`;
      const { page, screenshot } = await site.open(`lock/${encodeURIComponent(name)}`, PHONE);
      // Unlike `textContent`, `innerText` is what a user copies.
      const command = await page.locator('[data-title="To finish it"] code').innerText();
      const advice = commandIn(await page.getByLabel('Why').innerText(), 'lockd schedules rerun', 'runs');
      expect(pastedArguments(advice)).toEqual(['schedules', 'rerun', '--', name]);
      expect(await site.lockd('why', '--', name)).toContain(`${command} runs the rest`);
      await screenshot('pasted');
      repair();
      expect(await site.lockd(...pastedArguments(command))).toContain('is requested');
      await until('the rerun', async () => (await client.listSchedules())[0]?.unfinished?.length === 0);
    });
  });
