import { describe, expect, test } from 'vitest';
import { connectDriver } from '../src/drivers/connect.ts';
import { readProcessUsage } from '../src/measure/process-cpu.ts';
import { createScratch } from '../src/processes/scratch.ts';
import { pipelineSystem } from '../src/systems/pipeline-system.ts';

describe('the baseline pipeline server', () => {
  test('the benchmark’s minimal baseline server grants a lock in FIFO order, and its processes exit when it is stopped', async () => {
    const scratch = createScratch(undefined, false);
    const system = await pipelineSystem.start(scratch);
    try {
      const driver = await connectDriver(system.driver, {
        connections: 1,
        workers: 3,
        usage: 'contended',
        ttlMs: 1000,
      });
      const grants: number[] = [];
      const first = await driver.acquire(0, 'name');
      const others = [1, 2].map(async (worker) => {
        const handle = await driver.acquire(worker, 'name');
        grants.push(worker);
        await driver.release(worker, handle);
      });
      // Requests on one connection are processed in order, so these round trips ensure that both waiters are queued.
      for (const worker of [1, 2]) await driver.release(worker, await driver.acquire(worker, `other ${worker}`));
      expect(grants).toEqual([]);
      await driver.release(0, first);
      await Promise.all(others);
      expect(grants).toEqual([1, 2]);
      await driver.close();
    } finally {
      await system.stop();
      scratch.remove();
    }
    expect((await system.processes()).map(({ pid }) => readProcessUsage(pid))).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
  });
});
