import { randomUUID } from 'node:crypto';
import { expect, test, vi } from 'vitest';
import type { InstanceSettings } from '../../../src/embed/app-thread/options.ts';
import {
  type Instance,
  type InstanceReference,
  referenceInstance,
} from '../../../src/embed/app-thread/shared-instance.ts';
import { hasEnded } from '../helpers.ts';

test.each([
  ['embed a, embed b, leave a, close a', true],
  ['embed a, embed b, leave a, close a, embed c', false],
  ['embed a, leave a, embed b', true],
  ['embed a, embed b, leave a, embed c, fail c, close a', true],
  // A hot reload that does not wait for the shutdown of the old module.
  ['embed a, leave a, embed b, close a', false],
  ['embed a, leave a, embed b, leave a, close a', true],
  ['embed a, leave a, embed b, drain b, close a', true],
  ['embed a, embed b, leave a, embed c, close c, close a', true],
  ['embed a, embed b, leave a, leave b, embed c, close a', true],
])(
  'whether a process leaves the cluster depends on the order of its clients\' embed(), leave() and close() calls (calls: "%s", leaving: %s)',
  async (steps, expected) => {
    let isLeaving = false;
    const instance: Partial<Instance> = {
      async requestLeave() {
        isLeaving = true;
      },
      cancelLeave() {
        isLeaving = false;
      },
    };
    const settings = { dataDir: randomUUID(), node: {} } as InstanceSettings;
    const references = new Map<string, InstanceReference>();
    for (const step of steps.split(', ')) {
      const [action, name = ''] = step.split(' ');
      const reference = references.get(name);
      if (action === 'embed') references.set(name, await referenceInstance(settings, async () => instance as Instance));
      if (action === 'leave') await reference?.leave(0);
      if (action === 'drain' || action === 'close') reference?.beginRelease(0);
      if (action === 'close' || action === 'fail') await reference?.release();
    }
    expect(isLeaving).toBe(expected);
  },
);

test('an instance of the last release may leave at once, and the last client that closes starts its handover', async () => {
  const leave = vi.fn<() => void>();
  let mayLeave = () => false;
  const instance: Partial<Instance> = {
    leave,
    async stop() {},
    async requestLeave(_, check) {
      mayLeave = check;
    },
  };
  const settings = { dataDir: randomUUID(), node: {} } as InstanceSettings;
  const instances: NonNullable<Parameters<typeof referenceInstance>[2]> = new Map();
  const open = () => referenceInstance(settings, async () => instance as Instance, instances);
  const [b, c] = [await open(), await open()];
  await b.leave(0);
  expect(mayLeave()).toBe(true);
  b.beginRelease(0);
  b.beginRelease(0);
  expect(leave.mock.calls).toEqual([]);
  c.beginRelease(5);
  expect(leave.mock.calls).toEqual([[5]]);
  await Promise.all([b.release(), c.release()]);
});

test('a new client waits for an instance that stops without a handover, and then starts another', async () => {
  let end = () => {};
  const start = vi
    .fn<() => Promise<Instance>>()
    .mockResolvedValue({ stop: () => new Promise<void>((resolve) => (end = resolve)) } as Instance);
  const settings = { dataDir: randomUUID(), node: {} } as InstanceSettings;
  void (await referenceInstance(settings, start)).release();
  const next = referenceInstance(settings, start);
  expect(await hasEnded(next)).toBe(false);
  end();
  await next;
  expect(start).toHaveBeenCalledTimes(2);
});
