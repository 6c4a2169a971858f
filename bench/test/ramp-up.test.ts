import { expect, test } from 'vitest';
import type { WorkloadResult } from '../src/load/workload.ts';
import { rampUp } from '../src/scenarios/ramp-up.ts';

async function periodsOf(rateIn: (period: number) => number, workers = [1]): Promise<number> {
  let count = 0;
  const load = { run: async () => ({ cycles: rateIn(++count), seconds: 1 }) as WorkloadResult };
  await rampUp({ log() {} }, [{ name: 'etcd', load }], { workers, warmUpMs: 1000 });
  return count;
}

test('the warm-up of a level rate takes ten periods for each number of workers', async () => {
  expect(await periodsOf(() => 100, [1, 256])).toBe(20);
});

test('the warm-up outlasts a rising rate, even if one period is slow', async () => {
  expect(await periodsOf((period) => (period === 12 ? 1 : 100 * Math.min(period, 20)))).toBe(38);
});

test('a few slow periods do not end the warm-up of a rate that has risen for long', async () => {
  const rateIn = (period: number) => (period >= 30 && period < 34 ? 1 : 100 * Math.min(period, 60));
  expect(await periodsOf(rateIn)).toBeGreaterThan(60);
});

test('a rate that keeps rising fails the benchmark', async () => {
  await expect(periodsOf((period) => 1.1 ** period)).rejects.toThrow('the rate of etcd is still rising');
});

test('a system that has rested during the warm-up of another is warmed again', async () => {
  const periods: string[] = [];
  const system = (name: string) => ({
    name,
    load: { run: async () => ({ cycles: Math.sign(periods.push(name)), seconds: 1 }) as WorkloadResult },
  });
  await rampUp({ log() {} }, [system('a'), system('b')], { workers: [1], warmUpMs: 1000 });
  expect(periods.join('')).toBe(`${'a'.repeat(10)}${'b'.repeat(10)}aaa`);
});
