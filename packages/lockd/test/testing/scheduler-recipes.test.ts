/** Runs the `cronJob` recipes of the guide, as they are printed there, with the real scheduling libraries. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { runInThisContext } from 'node:vm';
import type { LockClient } from '@lockd/client';
import { testCluster } from 'lockd/testing';
import { afterEach, describe, expect, test, vi } from 'vitest';

const PAGE = readFileSync(new URL('../../../../docs/guides/other-schedulers.md', import.meta.url), 'utf8');
const SNIPPETS = [...PAGE.matchAll(/^```js\n(.*?)^```$/gms)].map(([, code]) => code as string);
/**
 * Two scheduled times of the recipes, which run at midnight in London on the first of each month. In UTC, both fall in
 * March.
 */
const TICKS = ['2027-03-01T00:00:00.000Z', '2027-03-31T23:00:00.000Z'];

const require = createRequire(import.meta.url);

function stopSchedulers(): void {
  // node-schedule keeps a global job queue, which must be cleared. The other libraries stop with their fake timers.
  void require('node-schedule').gracefulShutdown();
  vi.useRealTimers();
}

afterEach(stopSchedulers);

/** Starts the recipe that contains `words` as a new process would, two seconds before `tick`. */
function startRecipe(
  words: string,
  client: LockClient,
  tick: string,
  sendInvoices: (scheduledAt: Date) => unknown,
): void {
  const code = ['function invoicesOnce', words]
    .map((text) => SNIPPETS.find((snippet) => snippet.includes(text)))
    .join('\n')
    .replace(/^import (.*) from (.*)$/m, 'const $1 = require($2);');
  stopSchedulers();
  vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'] });
  vi.setSystemTime(Date.parse(tick) - 2000);
  runInThisContext(`(require, locks, sendInvoices) => { ${code} }`)(require, client, sendInvoices);
}

describe.each(['node-cron', 'node-schedule', 'cron', 'croner'])('the recipe for %s', (library) => {
  const start = startRecipe.bind(undefined, `from '${library}'`);

  test('the documented cron library recipe runs each job once across two processes, identified by its scheduled time, although timers fire late', async () => {
    await using cluster = await testCluster();
    const sent: string[] = [];
    for (const tick of TICKS) {
      for (const lateMs of [0, 300]) {
        const client = await cluster.connect();
        const cronJob = vi.spyOn(client, 'cronJob');
        start(client, tick, (scheduledAt) => sent.push(scheduledAt.toISOString()));
        vi.setSystemTime(Date.now() + lateMs);
        await vi.advanceTimersByTimeAsync(3000);
        await cluster.advance(10);
        expect(cronJob.mock.calls.map(([, { key }]) => key)).toEqual([tick]);
      }
    }
    expect(sent).toEqual(TICKS);
  });

  test.each(['before', 'after'])(
    'the documented cron library recipe does not crash if its timer fires %s the client starts a graceful shutdown',
    async (when) => {
      await using cluster = await testCluster();
      const client = await cluster.connect();
      const logged = vi.spyOn(console, 'error');
      const cronJob = vi.spyOn(client, 'cronJob');
      const running = client.cronJob('invoices', { key: 'earlier' }, () => cluster.sleep('5s'));
      await cluster.advance(10);
      start(client, TICKS[0] as string, () => {});
      if (when === 'before') await vi.advanceTimersByTimeAsync(3000);
      const closing = client.close({ drain: '20s' });
      await vi.advanceTimersByTimeAsync(3000);
      // An unhandled rejection would fail the test run.
      await cluster.advanceUntil(closing);
      expect(await running).toMatchObject({ ran: true });
      expect(cronJob.mock.settledResults[1]).toMatchObject({ type: 'rejected', value: { code: 'LOCKD_CLOSED' } });
      expect(logged).not.toHaveBeenCalled();
    },
  );
});
