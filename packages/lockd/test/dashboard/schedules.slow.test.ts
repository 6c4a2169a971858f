import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, type LockClient } from '@lockd/client';
import { HOLD_METADATA, noteKey } from '@lockd/client/schedule-format';
import { until } from '@lockd/testkit';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { LockNode } from '../../src/node/lock-node.ts';
import { realClock } from '../../src/support/clock.ts';
import { accessText, tokenOf } from '../security/access-fixture.ts';
import { TestNodes } from '../support/nodes.ts';
import { runMain } from '../support/run-main.ts';
import { ScheduleKeys } from '../support/schedule-keys.ts';
import { LACKS_CHROMIUM, type Tab, useBrowser } from './browser.ts';

const HOUR_MS = 3_600_000;
const MARKUP = 'billing/<img src=x onerror=alert(1)>';
const originMs = Math.floor(Date.now() / 600_000) * 600_000;
const [hourly, daily] = [new ScheduleKeys(originMs, HOUR_MS), new ScheduleKeys(originMs - 4 * HOUR_MS, 24 * HOUR_MS)];

function patternOf(keys: ScheduleKeys): string {
  const time = new Date(keys.at(0));
  return `${time.getUTCMinutes()} ${keys === daily ? time.getUTCHours() : '*'} * * * UTC`;
}

/** The records of the runs from tick `first` to tick `last`. */
function runs(keys: ScheduleKeys, first: number, last: number, failing: readonly number[] = []): string[] {
  const ticks = Array.from({ length: last - first + 1 }, (_, at) => first + at);
  return ticks.flatMap((tick) => keys.run(tick, failing.includes(tick) ? 'failed' : undefined));
}

describe.skipIf(LACKS_CHROMIUM)('the schedules in the dashboard', { timeout: 120_000 }, () => {
  const browser = useBrowser();
  let directory: string;
  let cluster: TestNodes;
  let node: LockNode;
  let client: LockClient;

  const record = (name: string, ...keys: string[]) =>
    Promise.all(keys.map((key) => client.once(name, { key, keep: '1d' }, () => {})));

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'lockd-schedules-'));
    const accessFile = join(directory, 'access.json');
    writeFileSync(accessFile, accessText({ viewer: { see: 'billing/' } }));
    let behindMs = 52 * HOUR_MS;
    const clock = { ...realClock, wallMs: () => Date.now() - behindMs };
    cluster = await TestNodes.start(1, { accessFile, clientToken: 'root' }, { clock });
    node = await cluster.leader();
    client = await connect({ endpoints: [node.clientUrl], credentials: 'root' });
    /** Moves the node's clock on, once the log has a timestamp for the latest record of `name`. */
    const moveOn = async (name: string, hoursBehind: number): Promise<void> => {
      await until('a timestamp for the records', async () => {
        const askedMs = clock.wallMs();
        return ((await client.inspect(name)).completions?.[0]?.completedAt ?? askedMs) < askedMs;
      });
      behindMs = hoursBehind * HOUR_MS;
    };
    const ended = (keys: ScheduleKeys, tick: number, ms: number, more = {}) =>
      keys.exists(tick + 1, { ended: keys.at(tick), attempt: 1, ms, pattern: patternOf(keys), ...more });
    await record('billing/reminders', ...runs(daily, -9, -2), ended(daily, -2, 48_000));
    await moveOn('billing/reminders', 4);
    const error = { failing: daily.at(0), error: 'DatabaseError', code: '57P03' };
    await record('billing/invoices', ...runs(daily, -24, 0, [-11, -1, 0]), ended(daily, 0, 2300, error));
    await moveOn('billing/invoices', 3);
    await record('billing/sync-ledger', ...runs(hourly, -22, -4), hourly.exists(-3, { pattern: patternOf(hourly) }));
    const lock = await client.acquire('billing/sync-ledger', { metadata: { [HOLD_METADATA.purpose]: 'tick' } });
    await client.once(lock.name, { key: hourly.started(-3, 'worker-2'), keep: '1d', reentrant: lock }, () => {});
    await moveOn(lock.name, 0);
    await record(
      'billing/exchange-rates',
      ...runs(hourly, -22, -10),
      noteKey({ type: 'gap', first: hourly.at(-9), last: hourly.at(-7) }),
      ...runs(hourly, -6, -4),
      hourly.passed(-3, 'skipped', -2),
      ...runs(hourly, -2, 0),
      ended(hourly, 0, 180),
    );
    await record('billing/statements', daily.exists(1, { pattern: patternOf(daily) }));
    await record('shop/invoices', ...daily.run(0, 'failed'));
  }, 120_000);

  afterAll(async () => {
    await client.close();
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  async function open(view: string): Promise<Tab & { rows: () => Promise<string[]> }> {
    const tab = await browser.open(node, { view });
    await tab.page.getByLabel('Auth token').fill(tokenOf('viewer'));
    await tab.page.getByRole('button', { name: 'Sign in' }).click();
    return { ...tab, rows: () => tab.page.locator('[data-title=Schedule] :is(.badge, a)').allTextContents() };
  }

  test('the tab lists the visible schedules with their ticks, problems first, and shows names as text', async () => {
    const { page, rows, screenshot, overflow } = await open('schedules');
    await expect
      .poll(rows)
      .toEqual([
        ...['stuck', 'billing/sync-ledger', 'overdue', 'billing/reminders', 'failed', 'billing/invoices'],
        ...['ok', 'billing/exchange-rates', 'ok', 'billing/statements'],
      ]);
    const invoices = page.getByRole('row', { name: 'billing/invoices' });
    expect(await invoices.textContent()).toContain('failed after 2.3 s4 h ago · web-1 (pid 7)');
    expect([await invoices.locator('.mark.good').count(), await invoices.locator('.mark.bad').count()]).toEqual([
      17, 3,
    ]);
    expect(await invoices.getByRole('img').last().getAttribute('title')).toMatch(/: failed$/);
    await screenshot('schedules');
    await record(MARKUP, ...daily.run(0, undefined, '<img>'), daily.exists(1, { pattern: '<img>' }));
    await page.getByRole('link', { name: MARKUP }).waitFor();
    expect(await page.locator('img').count()).toBe(0);
    for (const width of [320, 390, 800, 1200]) {
      await page.setViewportSize({ width, height: 800 });
      expect(await overflow()).toBe(0);
    }
    await page.getByRole('searchbox').fill('NDER');
    await expect.poll(rows).toEqual(['overdue', 'billing/reminders']);
    await page.getByRole('searchbox').fill('');
    await page.getByRole('button', { name: '1 stuck' }).click();
    await expect.poll(rows).toEqual(['stuck', 'billing/sync-ledger']);
    await page.reload();
    await expect.poll(rows).toEqual(['stuck', 'billing/sync-ledger']);
    await page.getByRole('link', { name: 'billing/sync-ledger' }).click();
    await page.getByText('It is stuck').waitFor();
    await screenshot('schedule-stuck');
  });

  test('a batch shows its step as text, and a bar only if its total is known', async () => {
    let items: Iterable<number> = [1, 2, 3, 4];
    let finish = (): void => {};
    const finished = new Promise<void>((resolve) => (finish = resolve));
    const job = client.schedule('billing/batch', '@yearly', { timeZone: 'UTC' }, ({ each }) =>
      each('<img src=x>', items, { id: String }, (item) => item === 4 && finished),
    );
    onTestFinished(async () => void (await job.stop().then(() => client.forgetSchedule(job.name))));
    const run = job.runNow();
    const { page, overflow } = await open('schedules');
    await page.getByText('"<img src=x>": 3 of 4 done').waitFor();
    const [bar, done] = await Promise.all(['.progress', '.done'].map((part) => page.locator(part).boundingBox()));
    expect(Number(done?.width) / Number(bar?.width)).toBeCloseTo(0.75);
    expect([await page.locator('img').count(), await overflow()]).toEqual([0, 0]);
    finish();
    await run;
    items = [1, 2].values();
    await job.runNow();
    await page.getByText(': 2 done').waitFor();
    expect(await page.getByRole('progressbar').count()).toBe(0);
  });

  test('a paused job shows who paused it and until when, and keeps an earlier failure', async () => {
    for (const name of ['billing/invoices', 'billing/exchange-rates']) {
      await client.pauseSchedule(name, { for: '2h', metadata: { by: 'ops@admin-1' } });
      onTestFinished(async () => {
        await client.resumeSchedule(name);
      });
    }
    const { page, rows, screenshot, overflow } = await open('schedules');
    await expect.poll(rows).toEqual(expect.arrayContaining(['paused, failed', 'paused']));
    const row = page.getByRole('row', { name: 'billing/exchange-rates' });
    expect(await row.textContent()).toMatch(/paused by ops@admin-1.*pause ends in /);
    await screenshot('schedules-paused');
    await page.setViewportSize({ width: 340, height: 800 });
    expect(await overflow()).toBe(0);
    await row.getByRole('link').click();
    await page.getByText('It is paused by ops@admin-1').waitFor();
    await screenshot('schedule-paused');
  });

  test('the page of a failed job has the facts of its row, and its error', async () => {
    const { page, screenshot, overflow } = await open('schedules');
    const row = page.getByRole('row', { name: 'billing/invoices' });
    const factsIn = (within: typeof row) =>
      within
        .locator('[data-title="Latest run"], [data-title="Last success"], [data-title="Next tick"]')
        .allTextContents();
    await row.waitFor();
    const facts = await factsIn(row);
    expect(facts[0]).toContain('DatabaseError (code 57P03)');
    await row.getByRole('link').click();
    await page.getByText('It is listed as failed').waitFor();
    expect(await factsIn(page.locator('main'))).toEqual(facts.map((fact) => fact.replace(/DatabaseError.*/, '')));
    expect((await page.locator('main').innerText()).match(/DatabaseError \(code 57P03\)/g)).toHaveLength(1);
    expect(await page.locator('[data-title=Outcome]').count()).toBe(20);
    await screenshot('schedule-failed');
    await page.setViewportSize({ width: 340, height: 800 });
    expect(await overflow()).toBe(0);
  });

  test('the overview stays healthy and counts the problems, and its search finds a schedule whose lock is free', async () => {
    const { page, rows, screenshot } = await open('overview');
    await page.getByText('3 schedules have a problem.').waitFor();
    await expect.poll(() => page.title()).toMatch(/^Healthy/);
    await screenshot('schedules-overview');
    await page.getByRole('searchbox').fill('invoices');
    await expect.poll(rows).toEqual(['failed', 'billing/invoices']);
    await record('billing/invoices', noteKey({ type: 'ran-now', tick: daily.at(0), ms: 1 }));
    await page.getByRole('link', { name: 'Schedules 2' }).waitFor();
  });

  test('markup in the name, host, pattern or error of a failed job creates no element on its page', async () => {
    const failure = { ended: daily.at(0), attempt: 1, failing: daily.at(0), error: 'NAME', code: 'E'.repeat(40) };
    const note = daily.exists(1, { ...failure, pattern: '<img>' }).replace('NAME', '<img>');
    await record(`${MARKUP}2`, ...daily.run(0, 'failed', '<img>'), note);
    const { page, overflow } = await open('schedules');
    await page.getByRole('link', { name: `${MARKUP}2` }).click();
    await page.getByRole('heading', { name: `${MARKUP}2` }).waitFor();
    await page.getByText(`(code ${failure.code})`).first().waitFor();
    await page.setViewportSize({ width: 340, height: 800 });
    expect([await page.locator('img').count(), await overflow()]).toEqual([0, 0]);
  });

  test('forgetting a schedule needs the right to use it', async () => {
    const access = ['--endpoints', node.clientUrl, '--credentials', tokenOf('viewer')];
    expect((await runMain('schedules', 'forget', 'billing/reminders', ...access)).stderr).toContain(
      'lacks the right "use"',
    );
  });
});
