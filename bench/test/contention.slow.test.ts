import { afterAll, expect, test } from 'vitest';
import { connectAnyDriver } from '../src/drivers/connect.ts';
import type { SectionDriver } from '../src/drivers/driver.ts';
import type { RoundFigures } from '../src/load/sections.ts';
import { pause } from '../src/processes/children.ts';
import { createScratch } from '../src/processes/scratch.ts';
import { CALLS, runContention } from '../src/scenarios/contention.ts';
import { withCleanups } from '../src/scenarios/paired.ts';

const scratch = createScratch(undefined, false);
afterAll(() => scratch.remove());

test("the contention benchmark measures four processes that share a lock with 'this-machine'", async () => {
  const { data } = await runContention({ scratch, log: () => undefined }, { short: true, only: ['this-machine'] });
  const figures = (data as { rows: { rounds: RoundFigures[] }[] }).rows[0]?.rounds[0];
  expect(figures?.grantsByProcess).toHaveLength(4);
  expect(figures?.longestWaitMs).toBeGreaterThan(0);
}, 120_000);

test.for(CALLS.filter(({ name }) => /tuned|PostgreSQL/.test(name)))(
  '$name waits for a holder that outlasts ten retries',
  { timeout: 120_000 },
  async ({ system, spec }, { skip }) => {
    skip(system.unavailable() !== undefined, system.unavailable());
    const events: string[] = [];
    const body = async () => {
      events.push('enter');
      await pause(100);
      events.push('leave');
    };
    await withCleanups(async (cleanups) => {
      const running = await system.start(scratch);
      cleanups.push(() => running.stop());
      const options = { connections: 1, workers: 1, usage: 'contended', ttlMs: 60_000 } as const;
      const connect = async () => (await connectAnyDriver({ ...running.driver, ...spec }, options)) as SectionDriver;
      const drivers = [await connect(), await connect()];
      cleanups.push(...drivers.map((driver) => () => driver.close()));
      await Promise.all(drivers.map((driver) => driver.run(0, 'one', body)));
    });
    expect(events).toEqual(['enter', 'leave', 'enter', 'leave']);
  },
);
