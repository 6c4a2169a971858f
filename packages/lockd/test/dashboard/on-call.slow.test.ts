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
      const command = await page.locator('[data-title=Rerun] code').innerText();
      expect(await site.lockd('why', '--', name)).toContain(`${command} runs the rest`);
      await screenshot('pasted');
      repair();
      expect(await site.lockd(...pastedArguments(command))).toContain('is requested');
      await until('the rerun', async () => (await client.listSchedules())[0]?.unfinished?.length === 0);

      await client.withLock('mail', { minHold: '1h' }, () => {});
      const other = await site.open(`lock/${encodeURIComponent(`${HOSTILE_PREFIX}mail`)}`);
      const advice = commandIn(await other.page.getByLabel('Why').innerText(), 'lockd release', 'removes');
      expect(await site.lockd(...pastedArguments(advice))).toContain('is free now');
    });

    test('each of 12 failed ticks is explained once, also after a success', async () => {
      const client = await site.connect({ prefix: 'ticks/' });
      const ids = Array.from({ length: 20 }, () => crypto.randomUUID());
      let runs = 0;
      const job = client.schedule('sync', '* * * * * *', { timeZone: 'UTC', onError: () => {} }, async ({ each }) => {
        if (++runs < 12) throw new Error('secret');
        if (runs === 12) await each('send', ids, { id: String }, () => Promise.reject(new TypeError('secret')));
      });
      await until('a success', async () => (await client.listSchedules())[0]?.latestRun?.outcome === 'succeeded');
      await job.stop();
      const { page, screenshot, overflow } = await site.open('lock/ticks/sync', PHONE);
      const card = page.locator('.card', { hasText: 'Unfinished ticks' });
      await card.getByText('1 to 10 of 12').waitFor();
      const printed = await site.lockd('why', 'ticks/sync');
      for (const text of [await page.locator('main').innerText(), printed]) {
        expect(text).toMatch(/The latest failure, .* and is unfinished\./);
        expect(text).toMatch(/20 failed with TypeError: .* and \d+ more/);
        expect(text).toContain('The error of each() has the other IDs');
        expect(text.match(/TypeError|AggregateError|not recorded|secret/g)).toEqual(['TypeError']);
        expect(text.match(/Error messages are not stored/g)).toHaveLength(1);
      }
      expect(await card.innerText()).toMatch(/To finish it, run this by .*\d:\d\d:\nlockd schedules rerun ticks\/sync/);
      expect(await overflow()).toBe(0);
      await screenshot('ticks');
      const commands = await card.locator('code').allInnerTexts();
      await card.getByRole('button', { name: 'Earlier' }).click();
      await expect
        .poll(() => card.locator('[data-title=Cause]').allInnerTexts())
        .toEqual(Array(2).fill('the run threw Error'));
      commands.push(...(await card.locator('code').allInnerTexts()));
      expect(printed.match(/lockd schedules rerun \S+ --tick \S+/g)).toEqual(commands);
      expect(await site.lockd('schedules', 'ticks/')).toContain('For 9 more ticks, see lockd why ticks/sync');
    });
  });
