import { createHash } from 'node:crypto';
import { runInNewContext } from 'node:vm';
import { connect } from '@lockd/client';
import { afterEach, describe, expect, test } from 'vitest';
import { WebSocket } from 'ws';
import { PAGE } from '../../src/page/page.ts';
import { TestNodes } from '../support/nodes.ts';
import { until } from '../support/until.ts';

/** The content of the page's only element with this tag. */
function inline(tag: 'script' | 'style'): string {
  return PAGE.slice(PAGE.indexOf(`<${tag}>`) + `<${tag}>`.length, PAGE.indexOf(`</${tag}>`));
}

/** As much of an element as the page's script uses. */
class FakeElement {
  hidden = false;
  disabled = false;
  className = '';
  value = '';
  #text = '';
  #children: (FakeElement | string)[] = [];

  get textContent(): string {
    return this.#text + this.#children.map((child) => (typeof child === 'string' ? child : child.textContent)).join('');
  }

  set textContent(text: string) {
    this.#text = text;
    this.#children = [];
  }

  get rows(): string[] {
    return this.#children.map((child) => (typeof child === 'string' ? child : child.textContent));
  }

  append(...children: (FakeElement | string)[]): void {
    this.#children.push(...children);
  }

  replaceChildren(...children: FakeElement[]): void {
    this.#children = children;
  }
}

/** Says no more of an error than a browser's: that it has closed. */
class BrowserSocket extends WebSocket {
  static readonly dialled = new Set<string>();

  constructor(url: string, subprotocol: string) {
    super(url, subprotocol);
    this.on('error', () => {});
    BrowserSocket.dialled.add(url);
  }
}

/** The page as a browser would have it that came to this node. Returns its elements by id. */
function open(clientUrl: string): { element: (id: string) => FakeElement; close: () => void } {
  const elements = new Map<string, FakeElement>();
  const element = (id: string): FakeElement => {
    const known = elements.get(id) ?? new FakeElement();
    elements.set(id, known);
    return known;
  };
  const intervals: NodeJS.Timeout[] = [];
  const stored = new Map<string, string>();
  runInNewContext(inline('script'), {
    WebSocket: BrowserSocket,
    setTimeout,
    clearTimeout,
    // Faster than the page's own pace.
    setInterval: (callback: () => void) => intervals.push(setInterval(callback, 50)),
    location: { protocol: 'http:', host: new URL(clientUrl).host, pathname: new URL(clientUrl).pathname },
    sessionStorage: {
      getItem: (key: string) => stored.get(key) ?? null,
      setItem: (key: string, value: string) => stored.set(key, value),
    },
    document: { hidden: false, getElementById: element, createElement: () => new FakeElement() },
  });
  return { element, close: () => intervals.forEach(clearInterval) };
}

let cluster: TestNodes | undefined;
let page: ReturnType<typeof open> | undefined;
afterEach(async () => {
  page?.close();
  await cluster?.stop();
});

async function get(clientUrl: string, accept: string): Promise<Response> {
  return await fetch(clientUrl.replace('ws:', 'http:'), { headers: { accept } });
}

describe('the page at the client port', () => {
  test('shows the members, who holds what and who waits, and goes on without a node that is gone', async () => {
    cluster = await TestNodes.start(3);
    const leader = await cluster.leader();
    const client = await connect({ endpoints: [leader.clientUrl], metadata: { host: 'web-1' } });
    const lock = await client.acquire('invoice:7');
    const waiting = client.acquire('invoice:7', { wait: '1m' });
    const { element } = (page = open((await cluster.follower()).clientUrl));

    const row = `invoice:7locktoken ${lock.token}  session `;
    await until('the name, with its holder and who waits', () => {
      const [first = ''] = element('names').rows;
      return first.startsWith(row) && first.includes('host=web-1') && first.includes('1.  session ');
    });
    // Asked for by itself, perhaps before the second one stood in the queue.
    const summary = new RegExp(`^${leader.name} leads in term \\d+ · 3 of 3 nodes answer · 1 held, 1 waiting$`);
    await until('the members, and the counts', () => summary.test(element('summary').textContent));

    element('prefix').value = 'order:';
    (element('prefix') as FakeElement & { oninput: () => void }).oninput();
    await until('no name to begin with that', () => element('none').textContent.includes('begins with this'));
    const permits = await client.semaphore('order:api', { limit: 3 }).acquire({ permits: 2 });
    const semaphore = `order:apisemaphore of 3token ${permits.token} (2 permits)`;
    await until('several permits', () => element('names').rows[0]?.startsWith(semaphore));
    await Promise.all([expect(waiting).rejects.toMatchObject({ code: 'LOCKD_CLOSED' }), client.close()]);

    await cluster.stopNode(leader.name);
    await until('the others to be shown', () => /2 of 3 nodes answer/.test(element('summary').textContent));
  });

  test('asks for the token where there is one', async () => {
    cluster = await TestNodes.start(1, { clientToken: 'planted-secret' });
    const { element } = (page = open((await cluster.leader()).clientUrl));
    element('login').hidden = true;
    await until('the question', () => !element('login').hidden);
    element('credentials').value = 'planted-secret';
    (element('login') as FakeElement & { onsubmit: (event: object) => void }).onsubmit({ preventDefault() {} });
    await until('an answer', () => element('summary').textContent.includes('1 of 1 nodes'));
    expect(element('login').hidden).toBe(true);
  });

  test.each(['planted-secret', 'planted-secret\n', ' planted-secret '])(
    'takes the token %j, copied with or without what is at its ends',
    async (clientToken) => {
      cluster = await TestNodes.start(1, { clientToken });
      const { element } = (page = open((await cluster.leader()).clientUrl));
      await until('the question', () => element('summary').textContent === 'Enter an auth token.');
      // A field takes no line feed.
      element('credentials').value =
        clientToken === 'planted-secret' ? 'planted-secret ' : clientToken.replace('\n', '');
      (element('login') as FakeElement & { onsubmit: (event: object) => void }).onsubmit({ preventDefault() {} });
      await until('an answer', () => element('summary').textContent.includes('1 of 1 nodes'));
    },
  );

  test('shows names and metadata so that different ones look different', async () => {
    cluster = await TestNodes.start(1);
    const { clientUrl } = await cluster.leader();
    const client = await connect({ endpoints: [clientUrl] });
    await client.acquire('half\ud800', { metadata: { 'k\u202e': 'a owner=root' } });
    await client.acquire('zero\u200bwidth');
    const { element } = (page = open(clientUrl));
    const rows = await until('both names', () => element('names').rows.length === 2 && element('names').rows);
    expect(rows[0]).toMatch(/^"half\\ud800"lock.*"k\\u202e"="a owner=root"/);
    expect(rows[1]).toMatch(/^"zero\\u200bwidth"lock/);
    await client.close();
  });

  test('breaks long words everywhere, in columns whose widths do not depend on them', () => {
    expect(PAGE).toMatch(/\bbody\{[^}]*overflow-wrap:anywhere/);
    expect(PAGE).toMatch(/\btable\{[^}]*table-layout:fixed/);
  });

  test('is for browsers, and nothing runs in it but its own script', async () => {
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
    expect(await (await get(clientUrl, '*/*')).text()).toMatch(/^lockd: clients connect with WebSocket/);
  });

  test.each(['/', '/livez', '/metrics', '/nothing'])(
    '%s is nothing that another site could load or frame',
    async (path) => {
      cluster = await TestNodes.start(1);
      const { headers } = await get(`${(await cluster.leader()).clientUrl}${path}`, '*/*');
      expect(headers.get('x-content-type-options')).toBe('nosniff');
      expect(headers.get('cross-origin-resource-policy')).toBe('same-origin');
      expect(headers.get('x-frame-options')).toBe('DENY');
    },
  );
});

test('a page under a path prefix connects to that path', async () => {
  cluster = await TestNodes.start(1);
  const url = `${(await cluster.leader()).clientUrl}/locks/`;
  BrowserSocket.dialled.clear();
  page = open(url);
  await until('the node to be shown', () => page?.element('nodes').rows[0]);
  expect([...BrowserSocket.dialled]).toEqual([url]);
});
