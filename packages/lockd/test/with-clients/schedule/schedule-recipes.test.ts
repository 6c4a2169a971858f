/** Runs the manual's recipes for schedules, as they are printed there. */
import { readFileSync } from 'node:fs';
import { compileFunction } from 'node:vm';
import { connect } from '@lockd/client';
import { until } from '@lockd/testkit';
import { expect, onTestFinished, test, vi } from 'vitest';
import { GUIDES } from '../../support/guides.ts';
import { TestNodes } from '../../support/nodes.ts';
import { runMain } from '../../support/run-main.ts';
import { setUp } from './schedule-fixture.ts';

const PAGES = ['schedules.md', 'recipes.md'].map((page) => readFileSync(new URL(page, GUIDES), 'utf8')).join('');

function codeOf(title: string, language: string): string {
  return PAGES.split(`## ${title}\n`)[1]?.split(`\`\`\`${language}\n`)[1]?.split('\n```')[0] ?? expect.fail(title);
}

function run(title: string, scope: object, result = ''): unknown {
  return compileFunction(`${codeOf(title, 'js')}\nreturn ${result}`, Object.keys(scope))(...Object.values(scope));
}

test('a job that is paused by a flag does no work, and stays ok', async () => {
  const { cluster, a, jumpTo } = await setUp();
  const paused = { rowCount: 1 };
  const sendInvoices = vi.fn<() => void>();
  run('Turn a job off', { locks: a, pool: { query: () => paused }, sendInvoices });
  await cluster.advance('3s');
  expect(await a.listSchedules()).toMatchObject([{ state: 'ok', latestRun: { outcome: 'succeeded' } }]);
  paused.rowCount = 0;
  await jumpTo('02T03:00');
  expect(sendInvoices).toHaveBeenCalledExactlyOnceWith(new Date('2027-03-02T03:00Z'), expect.anything());
});

test('the commands of the guide pause a job, and end the pause', { tags: 'thorough' }, async () => {
  const nodes = await TestNodes.start(1);
  onTestFinished(() => nodes.stop());
  const endpoint = (await nodes.leader()).clientUrl;
  await using client = await connect({ endpoints: [endpoint] });
  const command = async (line: number): Promise<void> => {
    // The guide addresses the application of the reader's machine, and the test its own node.
    const printed = codeOf('Pause a job', 'sh').split('\n')[line] ?? '';
    const [, ...args] = printed.replace(' --peers this-machine', '').split(' ');
    expect(await runMain(...args, '--endpoints', endpoint)).toMatchObject({ code: 0 });
  };
  let runs = 0;
  client.schedule('invoices', '@every 1s', () => runs++);
  await until('the schedule', async () => (await client.listSchedules()).length === 1);
  await command(0);
  const before = runs;
  await until('a waiting tick', async () => (await client.inspect('invoices')).waiterCount === 1);
  expect([runs, await client.inspect('invoices')]).toMatchObject([before, { reservationCount: 1 }]);
  await command(1);
  await until('a run', () => runs > before);
});

test('a job that runs at start does so once for each release', async () => {
  const { cluster, connect } = await setUp();
  const runs: string[] = [];
  for (const RELEASE of ['1.0', '1.1', '1.0']) {
    for (const client of [await connect(), await connect()])
      run('Run at start', { locks: client, process: { env: { RELEASE } }, work: () => runs.push(RELEASE) });
    await cluster.advance(100);
  }
  expect(runs).toEqual(['1.0', '1.1']);
});

test('a customer’s schedule can be changed, and is gone once the last instance has removed it', async () => {
  const { cluster, a, b, jumpTo, warnings } = await setUp();
  const sent: unknown[] = [];
  const sendInvoices = (...args: unknown[]): number => sent.push(args[2]);
  const instances = [a, b].map(
    (client) =>
      run('A schedule per customer', { locks: client, sendInvoices }, '[addCustomer, removeCustomer]') as [
        (customer: object) => void,
        (id: number) => Promise<void>,
      ],
  );
  for (const timeZone of ['Asia/Tokyo', 'Europe/London'])
    for (const [add] of instances) for (const id of [1, 2]) add({ id, timeZone });
  await cluster.advance('3s');
  for (const [position, [, remove]] of instances.entries()) {
    await remove(1);
    await jumpTo(`0${2 + position}T03:02`);
  }
  expect([sent.map(String).sort().join(), warnings()]).toEqual(['1,1,2,2,2', []]);
  expect(await a.listSchedules()).toMatchObject([{ name: 'invoices/2', state: 'ok' }]);
});
