/** Drives `lockd dashboard` for embedded clusters in Chromium, through a tunnel with another port. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LockdProcess, neighbouringPorts, until } from '@lockd/testkit';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { EmbeddedClient, EmbedOptions } from '../../src/index.ts';
import { builtPackage } from '../support/embedded.ts';
import { LACKS_CHROMIUM, useBrowser } from './browser.ts';

describe.skipIf(LACKS_CHROMIUM)('lockd dashboard in Chromium', { timeout: 240_000 }, () => {
  const browser = useBrowser();
  const cleanups: (() => unknown)[] = [];
  let directory: string;
  let port: number;

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'lockd-dashboard-'));
    port = await neighbouringPorts(104);
    vi.spyOn(process, 'emitWarning').mockReturnValue();
  });

  afterEach(async () => {
    await Promise.all(cleanups.splice(0).map(async (cleanup) => cleanup()));
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  });

  async function embed(options: EmbedOptions): Promise<EmbeddedClient> {
    const client = await (await builtPackage()).embed({ releaseTimeout: 200, onReleaseError: () => {}, ...options });
    cleanups.push(() => client.close({ force: true, handover: 0 }));
    return client;
  }

  async function open(flags: readonly string[], environment: Record<string, string> = {}) {
    const command = new LockdProcess(['dashboard', '-o', 'json', ...flags], environment);
    cleanups.push(() => command.child.kill('SIGKILL'));
    const { url, key } = await command.event<{ url: string; key: string }>('ready');
    const tab = await browser.open({ clientUrl: url });
    const signIn = async (typed: string): Promise<void> => {
      await tab.page.getByLabel('Key').fill(typed);
      await tab.page.keyboard.press('Enter');
    };
    return { ...tab, command, key, signIn };
  }

  test('lockd dashboard shows the sessions and locks of a single-machine embedded cluster, and reconnects after the application restarts', async () => {
    const options = { peers: 'this-machine', port, dataDir: directory };
    const first = await embed(options);
    await first.acquire('invoice:7');
    const flags = ['--peers', 'this-machine', '--port', String(port), '--data-dir', directory];
    const { page, command, key, signIn, screenshot } = await open(flags);
    await page.getByLabel('Key').waitFor();
    expect(await page.getByRole('alert').count()).toBe(0);
    await screenshot('command-login');
    await signIn('wrong');
    expect(await page.getByRole('alert').textContent()).toContain('not the key');
    await signIn(key);
    await page.getByRole('link', { name: 'Sessions' }).click();
    await page.getByRole('table').waitFor();
    await page.getByRole('link', { name: 'Locks', exact: true }).click();
    await page.getByRole('link', { name: 'invoice:7' }).click();
    await page.getByText('still held').waitFor();
    expect([page.url().includes(key), await page.context().cookies()]).toEqual([false, []]);

    await first.close({ force: true });
    await page.getByRole('alert').getByText('no node responds').waitFor();
    await (await embed(options)).acquire('invoice:8');
    await page.getByRole('link', { name: 'Locks', exact: true }).click();
    await page.getByRole('link', { name: 'invoice:8' }).waitFor();

    command.child.kill('SIGTERM');
    expect(await command.ended()).toBe(0);
    await page.getByRole('alert').getByText('the lockd dashboard command cannot be reached').waitFor();
    expect(await page.getByRole('alert').textContent()).toContain('start lockd dashboard again');
  });

  test('lockd dashboard lists the embedded instances and an earlier loss of a cluster with a shared secret, before lockd init and after the leader has left', async () => {
    const secret = 's'.repeat(32);
    const ports = [0, 1, 2, 3].map((offset) => port + offset);
    const peers = ports.map((each) => `127.0.0.1:${each}`).join(',');
    const instances = await Promise.all(
      ports.map((each) => embed({ peers, secret, port: each, dataDir: join(directory, String(each)) })),
    );
    const { page, key, signIn, screenshot } = await open(['--peers', peers], { LOCKD_SECRET: secret });
    const shows = (...roles: string[]): Promise<unknown> =>
      until(
        roles.join(),
        async () => (await page.locator('.members .badge').allTextContents()).toSorted().join() === roles.join(),
        90_000,
      );
    await signIn(key);
    await page.getByLabel('Cluster health').getByText('lockd init').waitFor();
    await shows('client', 'client', 'client', 'client');
    await screenshot('command-uninitialized');

    await instances[0]?.cluster.init();
    await shows('follower', 'follower', 'leader', 'learner');
    await instances[0]?.withLock('invoice:7', () => {});
    await screenshot('command');

    const lock = await (instances[1] as EmbeddedClient).acquire('payroll', { maxHold: 250 });
    await until('the loss', () => lock.signal.aborted);
    await page.clock.setSystemTime(Date.now() + 3 * 3_600_000);
    await page.reload();
    await page.locator('.card', { hasText: 'Latest losses' }).getByRole('link', { name: 'payroll' }).click();
    await page.locator('[data-title=End]').getByText('lost: maxHold expired').waitFor();
    await page.getByRole('link', { name: 'Show the latest' }).click();
    await page.getByLabel('Why').getByText('lost the lock: maxHold expired').waitFor();
    await instances[1]?.acquire('payroll');
    await page.getByLabel('Why').getByText('payroll is held').waitFor();
    expect(await page.getByLabel('Why').textContent()).not.toMatch(/\d h\b/);
    await page.getByRole('link', { name: 'Overview' }).click();

    const { node } = await (instances[0] as EmbeddedClient).cluster.status();
    const leaderUrl = node?.members.find(({ name }) => name === node.leader)?.client ?? '';
    const [leader] = instances.splice(ports.indexOf(Number(new URL(leaderUrl).port)), 1);
    await leader?.close();
    await shows('follower', 'follower', 'leader');
    await instances[0]?.acquire('invoice:8');
    await page.getByRole('link', { name: 'Locks', exact: true }).click();
    await page.getByRole('link', { name: 'invoice:8' }).waitFor();
  });
});
