import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { realClock } from '../../../src/support/clock.ts';
import { directory } from '../../diagnostics/activity-fixture.ts';
import { accessText, tokenOf } from '../../security/access-fixture.ts';
import { failInvoices } from '../../support/failed-items.ts';
import { TestNodes } from '../../support/nodes.ts';
import { runMain } from '../../support/run-main.ts';

const RERUN = ['schedules', 'rerun', 'billing/invoices'];

test('an operator finds the failed items and finishes them, under an access file with one prefix', async () => {
  vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const accessFile = join(directory(), 'access.json');
  writeFileSync(accessFile, accessText({ see: { see: 'billing/' }, use: { see: '', use: 'billing/' } }));
  const cluster = await TestNodes.start(1, { accessFile, clientToken: 'root' }, { clock: realClock });
  onTestFinished(() => cluster.stop());
  const { clientUrl } = await cluster.leader();
  const { due, repair } = await failInvoices({ endpoints: [clientUrl], credentials: tokenOf('use') });
  const run = (right: string, ...args: string[]) =>
    runMain(...args, '--endpoints', clientUrl, '--credentials', tokenOf(right));
  const gauge = async () => {
    const response = await fetch(`${clientUrl.replace('ws', 'http')}/metrics`, {
      headers: { authorization: 'Bearer root' },
    });
    return /^lockd_schedule_ticks_unfinished\{kind="batch"\} (\d+)/m.exec(await response.text())?.[1];
  };

  for (const args of [['why', 'billing/invoices'], ['schedules']]) {
    const { stdout } = await run('see', ...args);
    expect(stdout).toContain(`--tick ${due.toISOString()}`);
    expect(stdout).toContain('charge: 2 failed with Error (code E402), which is not retried: c2, "<b>\\u001b[2J"');
  }
  expect(await gauge()).toBe('1');

  expect((await run('see', ...RERUN)).code).toBe(69);
  expect(await run('use', ...RERUN, '--tick', 'yesterday')).toMatchObject({ code: 64 });
  expect(await run('use', ...RERUN, '--wait')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('(code E402)'),
  });
  repair();
  const { code, stdout } = await run('use', ...RERUN, '--tick', due.toISOString(), '--wait', '--json');
  expect([code, JSON.parse(stdout)]).toMatchObject([0, { ok: true, scheduledAt: due.getTime(), outcome: 'succeeded' }]);
  expect(await run('use', ...RERUN)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('only `force` repeats'),
  });
  expect([(await run('see', 'schedules')).stdout.includes('E402'), await gauge()]).toEqual([false, '0']);
});
