import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@lockd/client';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { why } from '../../src/cli/commands/why.ts';
import { Settings } from '../../src/cli/common/settings.ts';
import type { LockNode } from '../../src/node/lock-node.ts';
import { accessText, tokenOf } from '../security/access-fixture.ts';
import { TestNodes } from '../support/nodes.ts';
import { LACKS_CHROMIUM, useBrowser } from './browser.ts';

const NAME = 'billing/invoices';
const PLACE = `${hostname()} (pid ${process.pid})`;

describe('a schedule whose first run failed, viewed with a credential for one prefix', { timeout: 120_000 }, () => {
  let directory: string;
  let cluster: TestNodes;
  let node: LockNode;

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'lockd-schedule-'));
    const accessFile = join(directory, 'access.json');
    writeFileSync(accessFile, accessText({ viewer: { see: 'billing/' }, stranger: { see: 'shop/' } }));
    cluster = await TestNodes.start(1, { accessFile, clientToken: 'root' });
    node = await cluster.leader();
    await using client = await connect({ endpoints: [node.clientUrl], credentials: 'root' });
    let runs = 0;
    await new Promise<void>((resolve) => {
      const job = client.schedule(NAME, '* * * * * *', { onError: () => {} }, () => {
        if (++runs === 1) throw new Error('no database');
        // After twelve runs, the failed first run is older than the latest runs that `inspect` lists.
        if (runs === 12) setImmediate(() => resolve(job.stop()));
      });
    });
  }, 120_000);

  afterAll(async () => {
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  async function printed(credential: string, output: string): Promise<string> {
    const lines: string[] = [];
    const write = vi.spyOn(process.stdout, 'write').mockImplementation((text) => lines.push(String(text)) > 0);
    onTestFinished(() => write.mockRestore());
    await why(NAME, new Settings({ endpoints: node.clientUrl, output }, { LOCKD_CREDENTIALS: tokenOf(credential) }));
    return lines.join('');
  }

  test('lockd why prints the latest run of a scheduled job, and an earlier failed run', async () => {
    const text = await printed('viewer', 'text');
    expect(text).toContain(`ago), succeeded on ${PLACE}.\n`);
    expect(text).toContain(`ago), failed on ${PLACE}, and is unfinished.`);
    expect(JSON.parse(await printed('viewer', 'json')).schedule).toMatchObject({
      failureCount: 1,
      failures: [{ outcome: 'failed', runs: [{ attempt: 1, host: hostname(), pid: process.pid }] }],
    });
    await expect(printed('stranger', 'json')).rejects.toThrow('lacks the right "see"');
  });

  describe.skipIf(LACKS_CHROMIUM)('the dashboard', () => {
    const browser = useBrowser();

    test('the dashboard finds a scheduled job by its name, and lists its successful and failed runs', async () => {
      const { page, screenshot, overflow } = await browser.open(node, { width: 390 });
      await page.getByLabel('Auth token').fill(tokenOf('viewer'));
      await page.getByRole('button', { name: 'Sign in' }).click();
      await page.getByLabel('Cluster health').waitFor();
      expect(await page.locator('.bars').count()).toBe(0);
      await screenshot('quiet-overview');
      await page.getByRole('searchbox').fill(NAME);
      await page.getByText('is not in use').getByRole('link', { name: NAME }).click();
      await page.getByText('1 recorded tick has failed.').waitFor();
      await page.locator('nav [aria-current]', { hasText: 'Schedules' }).waitFor();
      const text = await page.locator('main').innerText();
      expect(text).not.toMatch(/\bfree\b/);
      // In the heading, and in the command for a rerun.
      expect(text.split(NAME)).toHaveLength(3);
      const outcomes = await page.locator('[data-title=Outcome]').allTextContents();
      expect(outcomes.filter((outcome) => outcome !== 'skipped').slice(-2)).toEqual(['succeeded', 'failed']);
      expect(await page.locator('[data-title=Where]').last().textContent()).toBe(PLACE);
      expect(await overflow()).toBe(0);
      await screenshot('schedule');
    });
  });
});
