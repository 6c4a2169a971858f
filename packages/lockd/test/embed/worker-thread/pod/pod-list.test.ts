import { expect, test, vi } from 'vitest';
import type { Pod } from '../../../../src/embed/kubernetes/pod.ts';
import { PodList } from '../../../../src/embed/worker-thread/pod/pod-list.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { pod, SELF } from '../../kubernetes/examples.ts';

function setUp(count: number) {
  const clock = new FakeClock();
  const list = vi.fn<() => Promise<Pod[]>>(async () => Array.from({ length: count }, (_, at) => pod(`${at}`)));
  return { clock, list, cache: new PodList({ list, watch: async () => {} }, SELF.selector, clock) };
}

test.each([
  [3, 2000],
  [40, 8000],
  [200, 60_000],
])('with %i pods, an instance reads the pod list at most every %i ms', async (count, intervalMs) => {
  const { cache } = setUp(count);
  await cache.refresh(0);
  expect(cache.intervalMs).toBe(intervalMs);
});

test('the cached pod list is read again only when it is too old, and is kept if the API fails', async () => {
  const { clock, list, cache } = setUp(1);
  await cache.refresh(2000);
  list.mockRejectedValue(new Error('status 500'));
  clock.advance(1999);
  await cache.refresh(2000);
  expect(cache.failure).toBeUndefined();
  clock.advance(1);
  await cache.refresh(2000);
  expect([cache.pods?.length, cache.failure?.message]).toEqual([1, 'status 500']);
});
