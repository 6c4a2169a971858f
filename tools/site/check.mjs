// `npm run docs -- --check`: uses the built site in a browser, at a phone's width.
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { test } from 'node:test';
import { chromium } from 'playwright-core';
import { serve } from 'vitepress';

/** What readers search for, and the section that answers it. */
const QUESTIONS = {
  'wait after a crash': 'start/concepts.html#how-long-others-wait',
  'retry a job': 'guides/schedules.html#retry',
  ports: 'deploy/vms.html#ports',
  'cron syntax': 'guides/schedules.html#cron-syntax',
  'CLI for an embedded app': 'operate/inspecting.html#use-the-cli',
  Prisma: 'guides/fencing.html#prisma',
  pino: 'operate/monitoring.html#logging',
  'withLock options': 'guides/locks.html#options',
  'memory of embed': 'reference/embedded.html#memory',
  LOCKD_NO_VOLUME: 'api/warnings.html#lockd_no_volume',
  'dashboard in Compose': 'deploy/compose.html#dashboard',
  'restore a this-machine backup': 'operate/backup.html#restore',
  'rate limit': 'guides/semaphores.html#limit-a-rate',
  'webhook duplicate': 'guides/once.html#run-work-once',
  'SIGTERM graceful shutdown': 'guides/shutdown.html#graceful-shutdown',
  'rotate secret': 'operate/security.html#rotate-the-secret',
  'fake timers': 'guides/testing.html#fake-timers',
  'prometheus alerts': 'operate/monitoring.html#alerts',
  'job time zone': 'guides/schedules.html#time-zones',
  'who holds the lock': 'operate/inspecting.html#who-holds',
  'read write lock': 'guides/locks.html#shared',
  'rollback version': 'operate/upgrade.html#roll',
  'lost quorum': 'deploy/vms.html#recover',
  'health check readiness': 'deploy/vms.html#readiness',
};
const WIDTH = 375;

const { server } = await serve({ root: import.meta.dirname, port: 0 });
const home = `http://127.0.0.1:${server.address().port}${process.env.SITE_BASE ?? ''}/`;
const browser = await chromium.launch({ executablePath: process.argv[2] });
const viewport = { width: WIDTH, height: 700 };

await test('every page fits the screen, shows its images, and links only to sections that exist', async (t) => {
  const [targets, links, faults] = [new Set(), new Set(), []];
  // The pages are rendered in advance, and load faster without their scripts.
  const tab = await browser.newPage({ viewport, javaScriptEnabled: false });
  const files = readdirSync(new URL('dist/site', import.meta.url), { recursive: true, encoding: 'utf8' });
  const pages = files.filter((file) => file.endsWith('.html') && file !== '404.html');
  for (const page of pages) {
    await tab.goto(home + page);
    const found = await tab.locator('html').evaluate((html) => ({
      width: html.scrollWidth,
      ids: [...html.querySelectorAll('[id]')].map(({ id }) => `#${id}`),
      links: [...html.querySelectorAll('a[href]')].map(({ href }) => href),
      hasImages: [...html.querySelectorAll('img')].every(({ naturalWidth }) => naturalWidth > 0),
    }));
    if (found.width > WIDTH) faults.push(`${page} is ${found.width} pixels wide`);
    if (!found.hasImages) faults.push(`${page} lacks an image`);
    for (const id of ['', ...found.ids]) targets.add(home + page.replace('index.html', '') + id);
    for (const link of found.links)
      if (link.startsWith(new URL(home).origin)) links.add(link.replace('index.html', ''));
  }
  t.diagnostic(`${pages.length} pages, ${links.size} different links`);
  assert.ok(links.size > 500);
  assert.deepEqual([...faults, ...[...links].filter((link) => !targets.has(link))], []);
});

await test('for at least 21 of 24 questions, the answer is among the first three results', async (t) => {
  const tab = await browser.newPage({ viewport });
  await tab.goto(home, { waitUntil: 'networkidle' });
  await tab.getByRole('button', { name: 'Search' }).click();
  const [input, results] = [tab.locator('#localsearch-input'), tab.locator('a.result')];
  const missed = [];
  for (const [question, answer] of Object.entries(QUESTIONS)) {
    await input.fill(question);
    await results.first().waitFor();
    const top = await results.evaluateAll((all) => all.slice(0, 3).map(({ href }) => href));
    if (!top.some((link) => link.startsWith(home + answer))) missed.push(`${question}: ${top.join(' ')}`);
    await input.clear();
    await results.first().waitFor({ state: 'detached' });
  }
  for (const miss of missed) t.diagnostic(miss);
  assert.ok(missed.length <= 3);
});

await browser.close();
server.close();
