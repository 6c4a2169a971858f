/** Opens the dashboard of a follower in Chromium, after the incidents have happened. */
import { connect, type LockClient } from '@lockd/client';
import { LogStore } from '@lockd/raft/node';
import { until } from '@lockd/testkit';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { LockNode } from '../../src/node/lock-node.ts';
import { realClock } from '../../src/support/clock.ts';
import { TestNodes } from '../support/nodes.ts';
import { runMain } from '../support/run-main.ts';
import { LACKS_CHROMIUM, useBrowser } from './browser.ts';

const LOST = 'reports/monthly-totals';

/** Evaluates to the lowest contrast ratio of a badge on a card, among all tones. */
const LOWEST_CONTRAST = `Math.min(...['good', 'warn', 'bad', 'info', 'plain'].map((tone) => {
  const card = document.querySelector('.card');
  const badge = card.appendChild(Object.assign(document.createElement('span'), { className: 'badge ' + tone }));
  const canvas = new OffscreenCanvas(1, 1).getContext('2d');
  const paint = (color) => {
    Object.assign(canvas, { fillStyle: color }).fillRect(0, 0, 1, 1);
    const [r, g, b] = [...canvas.getImageData(0, 0, 1, 1).data].map((each) => ((each / 255 + 0.055) / 1.055) ** 2.4);
    return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05;
  };
  paint(getComputedStyle(card).backgroundColor);
  const [back, text] = [paint(getComputedStyle(badge).backgroundColor), paint(getComputedStyle(badge).color)];
  badge.remove();
  return Math.max(back / text, text / back);
}))`;

describe.skipIf(LACKS_CHROMIUM)('the dashboard of a follower after an incident', { timeout: 120_000 }, () => {
  const browser = useBrowser();
  let cluster: TestNodes;
  let follower: LockNode;
  let client: LockClient;

  beforeAll(async () => {
    cluster = await TestNodes.start(3, { electionTimeoutMs: 2000, heartbeatMs: 200 }, { clock: realClock });
    follower = await cluster.follower();
    const endpoints = [(await cluster.leader()).clientUrl];
    client = await connect({ endpoints, sessionTtl: '5m', onReleaseError: () => {} });
    await until('schedules', async () => ((await client.status()).level ?? 0) >= 3);
    const lock = await client.acquire(LOST, { maxHold: 250 });
    await until('the loss', async () => lock.signal.aborted && (await client.status()).held === 0);
  }, 120_000);

  afterAll(async () => {
    await client.close({ force: true });
    await cluster.stop();
  });

  test('the overview lists a loss from before the page was opened, with room for its name', async () => {
    const { page, screenshot } = await browser.open(follower, { width: 768 });
    const card = page.locator('.card', { hasText: 'Latest losses' });
    await card.getByText('lost: maxHold expired').waitFor();
    expect(await card.locator('code').textContent()).toBe('lockd history --lost');
    expect((await card.getByRole('link', { name: LOST }).boundingBox())?.height).toBeLessThan(25);
    await screenshot('losses');
  });

  test('a search for a part of its name finds a lost lock', async () => {
    const { page } = await browser.open(follower, { view: 'locks' });
    await page.getByText('No lock is held or awaited.').waitFor();
    await page.getByRole('searchbox').fill('MONTHLY');
    await page.getByRole('link', { name: LOST }).waitFor();
    await page.getByRole('searchbox').fill('weekly');
    await page.getByText('No such loss is recorded.').waitFor();
  });

  test('the page of a lost lock names the loss as the CLI does, and nothing on it is green', async () => {
    const { page, screenshot } = await browser.open(follower, { view: `lock/${LOST}` });
    await page.getByLabel('Why').getByText('lost the lock: maxHold expired').waitFor();
    expect(await page.locator('main .badge.bad').allTextContents()).toEqual(Array(2).fill('lost: maxHold expired'));
    expect(await page.locator('main .badge.good').count()).toBe(0);
    await screenshot('lock-lost');
  });

  test('a lock whose waiters have no timeout is among the contended locks', async () => {
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    await using _lock = await client.acquire('deploy');
    for (const _ of [1, 2]) client.acquire('deploy', { wait: '7d', signal: stop.signal }).catch(() => {});
    const { page, screenshot } = await browser.open(follower);
    const row = page.locator('.card', { hasText: 'Most contended locks' }).getByRole('row', { name: 'deploy' });
    await row.getByText('2 waiting without a timeout').waitFor();
    expect(await row.locator('[data-title=Waiting]').textContent()).toBe('2');
    await screenshot('untimed-waiters');
    stop.abort();
  });

  test('a schedule that has thrown an error or a string shows where that was reported', async () => {
    for (const [name, thrown] of Object.entries({ error: new Error('no database'), string: 'no database' })) {
      await new Promise<void>((resolve) => {
        const onError = (): void => resolve(job.stop());
        const job = client.schedule(
          name,
          '* * * * * *',
          { onError },
          vi.fn<() => Promise<void>>().mockRejectedValue(thrown),
        );
      });
    }
    const { page, screenshot } = await browser.open(follower, { view: 'schedules' });
    await expect
      .poll(() => page.locator('.last-error').allTextContents())
      .toEqual(
        ['Error', 'an error'].flatMap((error) => [
          '1 unfinished tick',
          `${error} · reported to onError, or as a warning`,
        ]),
      );
    await screenshot('schedules-errors');
    await page.getByRole('link', { name: 'string' }).click();
    await page.getByText('threw a value that has no name').waitFor();
    await page.getByText('has reported them to onError').waitFor();
  });

  test('a browser whose clock is ahead does not show a healthy schedule as overdue', async () => {
    const job = client.schedule('frequent', '* * * * * *', () => {});
    onTestFinished(() => job.stop());
    const { page } = await browser.open(follower, { view: 'lock/frequent' });
    await page.clock.setSystemTime(Date.now() + 3 * 3_600_000);
    await page.reload();
    await page.locator('[data-title=Outcome]').getByText('succeeded').first().waitFor();
    expect(await page.locator('main').innerText()).not.toMatch(/overdue|\d h ago/);
  });

  test('all badges have a contrast of 4.5 to 1', async () => {
    const { page } = await browser.open(follower);
    await page.getByLabel('Cluster health').waitFor();
    for (const colorScheme of ['light', 'dark'] as const) {
      await page.emulateMedia({ colorScheme });
      expect(await page.evaluate(LOWEST_CONTRAST)).toBeGreaterThanOrEqual(4.5);
    }
  });

  test('while the disks are stalled, each tab and lockd status report that no lock is granted', async () => {
    const { page } = await browser.open(follower, { view: 'sessions' });
    const { promise: recovered, resolve } = Promise.withResolvers<void>();
    const stall = vi.spyOn(LogStore.prototype, 'persist').mockImplementation(function (this: LogStore, duty) {
      return recovered.then(() => this.persist(duty));
    });
    const recover = (): void => {
      stall.mockRestore();
      resolve();
    };
    onTestFinished(recover);
    const granted = client.withLock('seat', { wait: '1h' }, () => {});
    await page.getByRole('alert').getByText('Refusing locks').waitFor();
    await expect
      .poll(async () => (await runMain('status', '--endpoints', follower.clientUrl)).stdout)
      .toContain('Locks cannot be granted: a quorum needs a log write that is stalled on');
    recover();
    await granted;
    await page.getByRole('alert').waitFor({ state: 'detached' });
  });

  test('when its node stops, the page calls the health unknown, and names the other nodes and lockd dashboard', async () => {
    const { page, screenshot } = await browser.open(follower, { view: 'overview' });
    await page.getByRole('heading', { name: 'Healthy' }).waitFor();
    await cluster.stopNode(follower.name);
    await page.getByRole('heading', { name: 'Health unknown' }).waitFor();
    const notice = page.getByRole('alert');
    expect(await notice.textContent()).toContain('or run lockd dashboard');
    const links = await notice.getByRole('link').all();
    expect(new Set(await Promise.all(links.map((link) => link.getAttribute('href'))))).toEqual(
      new Set([...cluster.nodes.values()].map(({ clientUrl }) => `${clientUrl.replace('ws', 'http')}#overview`)),
    );
    await screenshot('node-stopped');
  });
});
