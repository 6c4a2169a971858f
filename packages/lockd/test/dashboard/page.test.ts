import { createHash } from 'node:crypto';
import { connect } from '@lockd/client';
import { afterEach, describe, expect, test } from 'vitest';
import { PAGE } from '../../src/dashboard/page.ts';
import { TestNodes } from '../support/nodes.ts';
import { LACKS_CHROMIUM, useBrowser } from './browser.ts';

/** The content of the page's only element with this tag. */
function inline(tag: 'script' | 'style'): string {
  return PAGE.slice(PAGE.indexOf(`<${tag}>`) + `<${tag}>`.length, PAGE.indexOf(`</${tag}>`));
}

let cluster: TestNodes | undefined;
afterEach(() => cluster?.stop());

async function get(clientUrl: string, accept: string): Promise<Response> {
  return await fetch(clientUrl.replace('ws:', 'http:'), { headers: { accept } });
}

describe.skipIf(LACKS_CHROMIUM)('the dashboard in Chromium', () => {
  const browser = useBrowser();

  test('the dashboard shows a login form if an auth token is required, and remembers the token until the user signs out', {
    tags: 'thorough',
  }, async () => {
    cluster = await TestNodes.start(1, { clientToken: 'planted-secret\n' });
    const { page, sockets, screenshot } = await browser.open(await cluster.leader());
    const signIn = async (token: string): Promise<void> => {
      await page.getByLabel('Auth token').fill(token);
      await page.keyboard.press('Enter');
    };
    await page.getByLabel('Auth token').waitFor();
    expect(await page.getByRole('alert').count()).toBe(0);
    await screenshot('login');

    await signIn('wrong');
    expect(await page.getByRole('alert').textContent()).toBe('This node does not accept that token.');
    await signIn(' planted-secret ');
    await page.getByRole('heading', { name: 'Healthy' }).waitFor();
    // One connection without a token, and one for each attempt.
    expect(sockets).toHaveLength(3);

    await page.reload();
    await page.getByRole('button', { name: 'Sign out' }).click();
    await page.reload();
    await page.getByLabel('Auth token').waitFor();
  });

  test('the dashboard’s history timeline draws concurrent holders of a semaphore in separate rows', {
    tags: 'thorough',
  }, async () => {
    cluster = await TestNodes.start(1);
    const node = await cluster.leader();
    await using client = await connect({ endpoints: [node.clientUrl] });
    const exports = client.semaphore('exports', { limit: 3 });
    await Promise.all([exports.acquire({ permits: 2 }), exports.acquire()]);
    const { page } = await browser.open(node, { view: 'lock/exports' });
    await page.getByText('semaphore of 3').waitFor();
    await page.getByText('2 permits', { exact: true }).first().waitFor();
    const bars = page.locator('.timeline .info');
    expect([await bars.first().getAttribute('style'), await bars.last().getAttribute('style')]).toEqual([
      expect.stringContaining('top: 0%'),
      expect.stringContaining('top: 50%'),
    ]);
    await client.close({ force: true });
  });

  test('the dashboard escapes HTML and invisible characters in lock names and metadata, and links to each lock', {
    tags: 'thorough',
  }, async () => {
    cluster = await TestNodes.start(1);
    const node = await cluster.leader();
    await using client = await connect({ endpoints: [node.clientUrl], identity: false });
    const shown = new Map([
      ['<img src=x onerror=alert(1)>', '<img src=x onerror=alert(1)>'],
      ['a/100%#?&', 'a/100%#?&'],
      ['half\ud800', String.raw`"half\ud800"`],
      ['w'.repeat(500), 'w'.repeat(500)],
      ['zero\u200bwidth', String.raw`"zero\u200bwidth"`],
    ]);
    for (const name of shown.keys()) await client.acquire(name, { metadata: { 'k\u202e': '<b>a</b> owner=root' } });
    const { page, overflow } = await browser.open(node, { width: 390, view: 'locks' });

    await page.getByRole('table').waitFor();
    expect(await page.locator('[data-title=Lock] a').allTextContents()).toEqual([...shown.values()]);
    expect(await page.locator('.owner').first().textContent()).toContain(String.raw`"k\u202e"="<b>a</b> owner=root"`);
    for (const text of shown.values()) {
      expect(await overflow()).toBe(0);
      await page.getByRole('link', { name: text, exact: true }).click();
      expect(await page.getByLabel('Why').textContent()).toContain(`${text} is held`);
      expect([await page.locator('main img, main b').count(), await overflow()]).toEqual([0, 0]);
      await page.goBack();
    }
    await client.close({ force: true });
  });
});

describe('the page at the client port', () => {
  test('a node serves the dashboard only to requests that accept text/html, with a content security policy that allows only its own script', async () => {
    cluster = await TestNodes.start(1);
    const { clientUrl } = await cluster.leader();
    const response = await get(clientUrl, 'text/html,*/*;q=0.8');
    expect(await response.text()).toBe(PAGE);
    const policy = response.headers.get('content-security-policy') ?? '';
    const hash = (text: string): string => `'sha256-${createHash('sha256').update(text).digest('base64')}'`;
    expect(policy.split('; ').slice(0, 3)).toEqual([
      "default-src 'none'",
      `script-src ${hash(inline('script'))}`,
      `style-src ${hash(inline('style'))}`,
    ]);
    expect(policy).toContain("connect-src 'self';");
    expect(await (await get(clientUrl, '*/*')).text()).toMatch(/^lockd: clients connect with WebSocket/);
  });

  test.each(['/', '/livez', '/metrics', '/nothing'])(
    'a node responds to a GET of the path %s with headers that keep other sites from loading or framing the response',
    async (path) => {
      cluster = await TestNodes.start(1);
      const { headers } = await get(`${(await cluster.leader()).clientUrl}${path}`, '*/*');
      expect(headers.get('x-content-type-options')).toBe('nosniff');
      expect(headers.get('cross-origin-resource-policy')).toBe('same-origin');
      expect(headers.get('x-frame-options')).toBe('DENY');
    },
  );
});
