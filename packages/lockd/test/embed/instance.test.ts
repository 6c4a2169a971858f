import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import type { InstanceSettings } from '../../src/embed/app-thread/options.ts';
import {
  type Instance,
  type InstanceReference,
  referenceInstance,
} from '../../src/embed/app-thread/shared-instance.ts';

test.each([
  ['embed a, embed b, leave a, close a', true],
  ['embed a, embed b, leave a, close a, embed c', false],
  ['embed a, leave a, embed b', true],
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
    const settings = { dataDir: randomUUID() } as InstanceSettings;
    const references = new Map<string, InstanceReference>();
    for (const step of steps.split(', ')) {
      const [action, name = ''] = step.split(' ');
      const reference = references.get(name);
      if (action === 'embed') references.set(name, await referenceInstance(settings, async () => instance as Instance));
      if (action === 'leave') await reference?.leave(0);
      if (action === 'drain' || action === 'close') reference?.beginRelease(0);
      if (action === 'close') await reference?.release();
    }
    expect(isLeaving).toBe(expected);
  },
);
