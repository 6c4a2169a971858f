/** The questions of an operator on call, asked of the dashboard in Chromium and of `lockd why`. */
import { until } from '@lockd/testkit';
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { failInvoicesOf } from '../support/failed-items.ts';
import { commandIn, HOSTILE_PREFIX, LACKS_BASH, pastedArguments } from '../support/shell.ts';
import { range } from '../with-clients/each/each-fixture.ts';
import { aborted } from '../with-clients/spread/spread-fixture.ts';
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

    test('the losses of a spread hide no other loss, whose link opens with it', async () => {
      const client = await site.connect({ prefix: 'losses/' });
      await client.acquire('export:eu');
      await (await client.acquire('export:eu', { steal: true })).release();
      (await site.spread({ prefix: 'losses/', sessionTtl: '5s' }, { count: 250 })).child.kill('SIGKILL');
      await until('the losses', async () => (await client.list('sync')).length === 0);
      const losses = await site.lockd('history', '--lost');
      expect(losses).toContain('losses/export:eu');
      const more = await site.lockd(...pastedArguments(commandIn(losses, 'lockd history --prefix')));
      expect(more.match(/losses\/sync\/t/g)).toHaveLength(200);
      expect(await site.lockd('why', 'losses/export:eu')).toContain('lost the lock: taken by force');

      const { page, screenshot } = await site.open('overview');
      const link = page.locator('.card', { hasText: 'Latest losses' }).getByRole('link', { name: 'losses/export:eu' });
      await link.waitFor();
      await page.getByText(/and at least \d+ earlier losses in its spread/).waitFor();
      await screenshot('spread-losses');
      await page.getByRole('searchbox').fill('export');
      await page.getByText('Latest losses of locks that contain').waitFor();
      await client.acquire('export:eu');
      await link.click();
      await expect
        .poll(() => page.getByLabel('Why').getByRole('listitem').allInnerTexts())
        .toEqual([expect.stringContaining('lost the lock: taken by force'), expect.stringContaining('is held')]);
      await screenshot('linked-loss');
    });

    test('items that keep failing are named, and their pages differ from that of an unused name', async () => {
      await site.spread({ prefix: 'failing/', sessionTtl: '5m' }, { count: 9, failing: ['t2', 't7'] });
      const { page, screenshot, overflow } = await site.open('overview', PHONE);
      const warning = page.getByLabel('Stalled work').getByRole('listitem').filter({ hasText: 'failing/sync' });
      await warning.getByText('has 9 items: 2 without an owner.').waitFor();
      await screenshot('stalls');
      await warning.getByRole('link').click();
      const items = page.locator('.card', { hasText: 'Items without an owner' }).getByRole('link');
      await expect.poll(() => items.allInnerTexts()).toEqual(['failing/sync/t2', 'failing/sync/t7']);
      expect(await overflow()).toBe(0);
      await screenshot('failing');
      // An attempt holds the lock for a moment.
      await expect.poll(() => site.lockd('why', 'failing/sync')).toContain('Without an owner: t2, t7');
      await items.first().click();
      await page.getByText('failing/sync/t2 is an item of the spread failing/sync, and has no owner.').waitFor();
      await screenshot('failing-item');
      const unused = await site.open('lock/failing/sync/t99');
      await unused.page.getByText('failing/sync/t99 is free, and no hold of it is recorded.').waitFor();
    });

    test('the items of a disconnected instance are named, and the list can be filtered by its holder', async () => {
      const member = await site.spread({ prefix: 'killed/', sessionTtl: '5m' }, { count: 12 });
      await (await site.connect({ prefix: 'killed/' })).acquire('sync/other');
      member.child.kill('SIGKILL');
      const { page, screenshot } = await site.open('overview');
      const warning = page.getByLabel('Stalled work').getByRole('listitem').filter({ hasText: 'killed/sync' });
      await warning.getByText('12 on a disconnected instance').waitFor();
      expect(await site.lockd('why', 'killed/sync')).toContain('On a disconnected instance: t0, t1, t10, t11, t2,');
      await warning.getByRole('link').click();
      await page.getByRole('link', { name: 'killed/sync/t0' }).waitFor();
      await screenshot('disconnected');
      await page.getByRole('link', { name: 'Show all 12' }).click();
      const rows = page.locator('.card', { hasText: 'Locks that contain' }).first().locator('tbody tr');
      await expect.poll(() => rows.filter({ hasText: 'disconnected' }).count()).toBe(12);
      expect(await rows.count()).toBe(12);
      await screenshot('filtered');
      await page.getByRole('button', { name: 'Show all holders' }).click();
      await rows.filter({ hasText: 'sync/other' }).locator('[data-title=Holder]').getByRole('link').click();
      await expect.poll(() => rows.locator('.name').allInnerTexts()).toEqual(['killed/sync/other']);
    });

    test('all items are named after the last instance has died', async () => {
      const member = await site.spread({ prefix: 'gone/', sessionTtl: '5s' }, { count: 25 });
      const { page, screenshot } = await site.open('lock/gone/sync');
      await page.getByText('over 1 instance').waitFor();
      member.child.kill('SIGKILL');
      await page.getByText('gone/sync is a spread of 25 items, whose last instance left').waitFor();
      const card = page.locator('.card', { hasText: 'Items without an owner' });
      const names = range(25)
        .map((id) => `gone/sync/t${id}`)
        .toSorted();
      await expect.poll(() => card.getByRole('link').allInnerTexts()).toEqual(names.slice(0, 20));
      await card.getByRole('button', { name: 'Next' }).click();
      await expect.poll(() => card.getByRole('link').allInnerTexts()).toEqual(names.slice(20));
      await screenshot('gone');
      expect(JSON.parse(await site.lockd('why', 'gone/sync', '-o', 'json')).spread.unownedItems).toEqual(names);
      await page.getByRole('link', { name: 'Overview' }).click();
      await page.getByText('has 25 items: 25 without an owner. Its last instance left').waitFor();
    });

    test('the page of a limiter says that calls wait only if some do, and a paused one is on the overview', async () => {
      const client = await site.connect({ prefix: 'limits/', metadata: { app: 'worker' } });
      const limiter = client.limiter('api', { rate: 3, per: '1h' });
      await Promise.all(range(3).map(() => limiter.run(() => {})));
      const { page, screenshot, overflow } = await site.open('lock/limits/api', PHONE);
      const says = async (text: string): Promise<void> => {
        await page.getByLabel('Why').getByText(text).waitFor();
        expect(await site.lockd('why', 'limits/api')).toContain(text);
      };
      await says('limits/api is a limiter with a rate of 3 per 1 h.');
      await says('No call is waiting.');

      const stop = new AbortController();
      limiter.run({ signal: stop.signal }, () => {}).catch(() => {});
      for (const _ of range(300)) limiter.run(() => {}).catch(() => {});
      // The next call sends a request, which reports the backlog.
      stop.abort();
      await says('Calls of 1 instance wait for the rate. The oldest has waited for at least');
      const row = page.locator('.card', { hasText: 'Waiting instances' }).getByRole('row', { name: 'app=worker' });
      expect(await row.locator('[data-title="Waiting calls"]').textContent()).toMatch(/^had 300 waiting \d+ s ago$/);
      expect(await overflow()).toBe(0);
      await screenshot('limiter-backlog');

      await client.limiter('mail', { concurrency: 2, rate: 10, per: '1s' }).pause('1h');
      await page.getByRole('link', { name: 'Overview' }).click();
      await page.getByLabel('Stalled work').getByRole('link', { name: 'limits/mail' }).click();
      await page.getByText('limits/mail is a limiter with a concurrency of 2 and a rate of 10 per 1 s.').waitFor();
      await screenshot('limiter-paused');
    });

    test('an endless waiter is not called normal, and outranks the items of a new spread', async () => {
      const [client, rival] = [await site.connect({ prefix: 'rank/' }), await site.connect({ prefix: 'rank/' })];
      await client.acquire('deploy');
      for (const _ of range(2)) rival.acquire('deploy', { wait: Number.POSITIVE_INFINITY }).catch(() => {});
      const spread = client.spread('sync', { items: range(30) }, (_, term) => aborted(term));
      await until('all items', () => spread.owned.length === 30);
      // Members that start together do this by chance.
      await Promise.all(range(30).map((id) => rival.tryLock(`sync/${id}`)));

      const { page } = await site.open('overview');
      const card = page.locator('.card', { hasText: 'Most contended locks' });
      await card.getByRole('link', { name: 'rank/deploy' }).waitFor();
      expect(await card.innerText()).not.toContain('rank/sync/');
      await card.getByRole('link', { name: 'rank/deploy' }).click();
      for (const text of [await page.getByLabel('Why').innerText(), await site.lockd('why', 'rank/deploy')])
        expect(text).toContain('That request waits without a timeout. ');
      await spread.stop();
    });

    test('long badges fit on a phone, and a session names each of its locks once', async () => {
      const client = await site.connect({ prefix: 'shop:', metadata: { app: 'shop' } });
      const permits = client.semaphore('printers', { limit: 3 });
      await Promise.all([permits.acquire(), permits.acquire()]);
      const rates = { tokens: { rate: 1000, per: '1h' } } as const;
      await client.limiter('openai:org-acme-production', { rates }).run({ cost: { tokens: 5 } }, () => {});
      const { page, overflow, screenshot } = await site.open('locks/shop:', PHONE);
      await page.getByText('recent starts for tokens of the limiter shop:openai:org-acme-production').waitFor();
      expect(await overflow()).toBe(0);
      await screenshot('badges');
      await page.getByRole('link', { name: 'Sessions' }).click();
      const locks = page.getByRole('row', { name: 'app=shop' }).getByRole('link', { name: 'shop:printers' });
      await expect.poll(() => locks.count()).toBe(1);
    });
  });
