// `npm run docs -- --check`: uses the built site in a browser, at the widths of a desktop and a phone.
// With SCREENSHOTS=DIR, it also writes pictures of the main pages.

import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { chromium, type Page } from 'playwright-core';
import { findClipped } from './clipping.ts';
import { repository } from './pages.ts';
import { serve } from './serve.ts';

/** What readers search for, and the section that answers it. */
const QUESTIONS = {
  'wait after a crash': 'start/concepts.html#how-long-others-wait',
  'retry a job': 'guides/schedules.html#retry',
  ports: 'deploy/vms.html#ports',
  'cron syntax': 'reference/patterns.html#cron-syntax',
  'CLI for an embedded app': 'operate/inspecting.html#use-the-cli',
  Prisma: 'guides/fencing.html#prisma',
  pino: 'operate/monitoring.html#logging',
  'withLock options': 'guides/locks.html#options',
  'memory of embed': 'reference/cluster.html#memory',
  'dashboard in Compose': 'deploy/compose.html#dashboard',
  'restore a this-machine backup': 'operate/recovery.html#restore',
  'rate limit': 'guides/limiters.html',
  'webhook duplicate': 'guides/once.html#run-work-once',
  'SIGTERM graceful shutdown': 'guides/shutdown.html#graceful-shutdown',
  'rotate secret': 'operate/security.html#rotate-the-secret',
  'fake timers': 'guides/testing.html#fake-timers',
  'prometheus alerts': 'operate/monitoring.html#alerts',
  'job time zone': 'reference/patterns.html#time-zone',
  'who holds the lock': 'operate/inspecting.html#who-holds',
  'read write lock': 'guides/locks.html#shared',
  'rollback version': 'operate/upgrade.html#roll',
  'lost quorum': 'operate/recovery.html#recover',
  'health check readiness': 'deploy/vms.html#readiness',
};
/** A newcomer's first searches, and those in an incident, none of which may miss. */
const FIRST_QUESTIONS = {
  'what happens if my process crashes while holding a lock': 'start/concepts.html#what-happens',
  'only two replicas': 'deploy/choosing.html#two-instances',
  'autoscaling scale down': 'deploy/choosing.html#autoscaling',
  'how much memory': 'reference/cluster.html#memory',
  'why not redis': 'start/faq.html#why-not-redis',
  'postgres advisory locks': 'start/faq.html#why-not-postgresql',
  'when not to use': 'project/#when-not-to-use',
  fastify: 'guides/web-service.html',
  'prom-client': 'operate/monitoring.html#in-your-own-route',
  'opentelemetry tracing': 'operate/monitoring.html#tracing',
  'a job has stopped': 'operate/troubleshooting.html#a-job-has-stopped',
  'batch job': 'guides/batches.html',
  'express middleware': 'guides/locks.html#express-middleware',
  'Promise.all': 'guides/locks.html#parallel-work',
  'provider quota': 'guides/limiters.html',
  'job not running': 'operate/troubleshooting.html#a-job-has-stopped',
  'a deploy hangs': 'operate/troubleshooting.html#a-deploy-hangs',
  'a machine is lost': 'operate/recovery.html#one-machine',
  'lost disk': 'operate/recovery.html#one-machine',
  'a holder is blocked in SQL': 'operate/troubleshooting.html#a-holder-is-blocked-in-sql',
  'lock lost': 'guides/locks.html#when-a-lock-is-lost',
  'multiple locks': 'guides/locks.html#multiple-locks',
  'two instances': 'deploy/choosing.html#two-instances',
  'time zone': 'reference/patterns.html#time-zone',
  'data directory size': 'reference/cluster.html#size',
  embed: 'api/lockd.html',
  minVoters: 'api/lockd.html#embedoptionsminvoters',
};
/** Searches whose answer must be the first result. */
const EXACT_QUESTIONS = {
  'renew certificate': 'operate/security.html#renew-certificates',
  'job ran twice': 'operate/troubleshooting.html#a-job-ran-twice',
  'why is the fencing token so large': 'start/faq.html#why-is-the-fencing-token-so-large',
  'clock skew': 'reference/guarantees.html#clock-skew',
  'multi region': 'reference/cluster.html#multi-region',
  'wrong secret': 'operate/troubleshooting.html#wrong-secret',
  'restore standalone cluster': 'operate/recovery.html#restore-a-standalone-cluster',
  'cancel waiting for a lock': 'guides/locks.html#cancel-waiting',
  'force unlock': 'operate/inspecting.html#how-do-i-force',
  watchdog: 'start/concepts.html#you-need-no-watchdog',
  'is it production ready': 'start/faq.html#is-lockd-ready',
  'docker image': 'start/install.html#docker',
  'report a bug': 'start/faq.html#how-do-i-report',
  'batch progress': 'guides/batches.html#follow-the-progress',
};
const MAIN_PAGES = { home: '', guide: 'guides/schedules.html', embed: 'api/lockd.html', questions: 'start/faq.html' };
const DESKTOP = { width: 1440, height: 900 };
const PHONE = { width: 375, height: 700 };

const { home, server } = await serve(0);
const browser = await chromium.launch({ executablePath: process.argv[2]! });

async function clippedAtBothWidths(tab: Page): Promise<string[]> {
  const faults = [];
  // Beginning with the current width saves a layout.
  for (const viewport of tab.viewportSize()!.width === PHONE.width ? [PHONE, DESKTOP] : [DESKTOP, PHONE]) {
    await tab.setViewportSize(viewport);
    const found = await tab.evaluate(findClipped);
    faults.push(...found.map((fault) => `/${tab.url().slice(home.length)} at ${viewport.width} px: ${fault}`));
  }
  return faults;
}

/** Returns the questions whose answer is not among the first `count` results. */
async function missedOf(questions: Record<string, string>, count = 3): Promise<string[]> {
  const tab = await browser.newPage({ viewport: PHONE });
  await tab.goto(home, { waitUntil: 'networkidle' });
  await tab.getByRole('button', { name: 'Search' }).click();
  const [input, results] = [tab.locator('#localsearch-input'), tab.locator('a.result')];
  const missed = [];
  for (const [question, answer] of Object.entries(questions)) {
    await input.fill(question);
    await results.first().waitFor();
    const top = (await results.evaluateAll((all: HTMLAnchorElement[]) => all.map(({ href }) => href))).slice(0, count);
    if (!top.some((link) => link.startsWith(home + answer))) missed.push(`${question}: ${top.join(' ')}`);
    await input.clear();
    await results.first().waitFor({ state: 'detached' });
  }
  await tab.close();
  return missed;
}

await test('the site listens on loopback only', () => {
  assert.equal((server.httpServer.address() as AddressInfo).address, '127.0.0.1');
});

await test('every page shows all its content and images, and links only to sections that exist', async (t) => {
  const [targets, links, faults] = [new Set<string>(), new Set<string>(), [] as string[]];
  // The pages are rendered in advance, and load faster without their scripts.
  const tab = await browser.newPage({ viewport: PHONE, reducedMotion: 'reduce', javaScriptEnabled: false });
  const pages = globSync('**/*.html', { cwd: join(import.meta.dirname, 'dist/site'), exclude: ['404.html'] });
  for (const page of pages) {
    await tab.goto(home + page);
    const found = await tab.evaluate(() => ({
      ids: [...document.querySelectorAll('[id]')].map(({ id }) => `#${id}`),
      links: [...document.querySelectorAll<HTMLAnchorElement>('a[href]')].map(({ href }) => href),
      hasImages: [...document.querySelectorAll('img')].every(({ naturalWidth }) => naturalWidth > 0),
    }));
    faults.push(...(await clippedAtBothWidths(tab)));
    if (!found.hasImages) faults.push(`${page} lacks an image`);
    for (const id of ['', ...found.ids]) targets.add(home + page.replace('index.html', '') + id);
    for (const link of found.links)
      if (link.startsWith(new URL(home).origin)) links.add(link.replace('index.html', ''));
  }
  t.diagnostic(`${pages.length} pages, ${links.size} different links`);
  assert.ok(links.size > 500);
  for (const link of links) if (!targets.has(link)) faults.push(`${link} does not exist`);
  assert.ok(faults.length === 0, faults.join('\n'));
});

await test('the main pages also show all their content once their scripts have added the outline', async () => {
  for (const [name, page] of Object.entries(MAIN_PAGES)) {
    const tab = await browser.newPage({ viewport: DESKTOP, reducedMotion: 'reduce' });
    await tab.goto(home + page);
    if (name !== 'home') await tab.locator('.outline-link').first().waitFor();
    for (const viewport of process.env['SCREENSHOTS'] ? [DESKTOP, PHONE] : []) {
      await tab.setViewportSize(viewport);
      await tab.screenshot({
        path: join(process.env['SCREENSHOTS']!, `${name}-${viewport.width}.png`),
        fullPage: true,
      });
    }
    assert.deepEqual(await clippedAtBothWidths(tab), []);
    await tab.close();
  }
});

await test('the first screen shows how to install lockd', async () => {
  for (const viewport of [DESKTOP, PHONE]) {
    const tab = await browser.newPage({ viewport });
    await tab.goto(home);
    const { y, height } = (await tab.locator('pre', { hasText: 'npm run pack' }).boundingBox())!;
    assert.ok(y + height <= viewport.height, `it ends at ${y + height} of ${viewport.height} px`);
    await tab.close();
  }
});

await test('the pages link to the repository if the build knows it, and otherwise to none', async () => {
  const tab = await browser.newPage({ viewport: DESKTOP });
  for (const page of ['', 'start/install.html', 'start/faq.html', 'project/SECURITY.html']) {
    await tab.goto(home + page);
    for (const name of ['GitHub', 'this repository']) {
      const links = await tab
        .getByRole('link', { name, exact: true })
        .evaluateAll((all: HTMLAnchorElement[]) => all.map(({ href }) => href));
      assert.deepEqual([...new Set(links)], repository === undefined ? [] : [repository], `${name} on /${page}`);
    }
  }
  await tab.close();
});

await test('the check detects a clipped table, program, paragraph and image', async () => {
  const planted = {
    'td { white-space: nowrap }': /^table .* too wide/ms,
    '.line { white-space: pre !important }': /^pre .* too wide/ms,
    'p { height: 1em; overflow: hidden }': /^p .* too high/ms,
    'main img { min-width: 2000px }': /^the page is/,
  };
  const tab = await browser.newPage({ viewport: PHONE });
  await tab.goto(home + MAIN_PAGES.guide);
  for (const [content, fault] of Object.entries(planted)) {
    const style = await tab.addStyleTag({ content });
    assert.match((await tab.evaluate(findClipped)).join('\n'), fault);
    await style.evaluate((element: HTMLElement) => element.remove());
  }
  await tab.close();
});

await test('for each first question of a newcomer, the answer is among the first three results', async () => {
  assert.deepEqual(await missedOf(FIRST_QUESTIONS), []);
});

await test('for each exact question, the answer is the first result', async () => {
  assert.deepEqual(await missedOf(EXACT_QUESTIONS, 1), []);
});

for (const page of ['errors', 'warnings']) {
  await test(`for each code of the ${page}, its description is among the first three results`, async (t) => {
    // These pages are generated from the tables of codes, so they have a heading for each.
    const text = readFileSync(join(import.meta.dirname, `dist/pages/api/${page}.md`), 'utf8');
    const codes = text.match(/(?<=^## )LOCKD_\w+$/gm) ?? assert.fail(`${page}.md has no codes`);
    const questions = codes.map((code) => [code, `api/${page}.html#${code.toLowerCase()}`] as const);
    t.diagnostic(`${codes.length} codes`);
    assert.deepEqual(await missedOf(Object.fromEntries(questions)), []);
  });
}

await test('the search omits the pages for contributors', async () => {
  assert.equal((await missedOf({ 'recipes for changes': 'internals/', 'design decisions': 'internals/' })).length, 2);
});

await test('for all but three of the other questions, the answer is among the first three results', async (t) => {
  const missed = await missedOf(QUESTIONS);
  for (const miss of missed) t.diagnostic(miss);
  assert.ok(missed.length <= 3);
});

await browser.close();
await server.close();
