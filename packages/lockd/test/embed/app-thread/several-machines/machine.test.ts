import { expect, test, vi } from 'vitest';
import { parseOptions } from '../../../../src/embed/app-thread/options.ts';
import { realMachine } from '../../../../src/embed/app-thread/several-machines/machine.ts';
import { ServerThread } from '../../../../src/embed/thread-bridge/server-thread.ts';

test("the hosting process tells its instance's thread whether it leaves, and asks it about the vote at exit", async () => {
  const calls: unknown[][] = [];
  const record = (...args: unknown[]) => calls.push(args) > 0;
  vi.spyOn(ServerThread, 'start').mockResolvedValue({
    call: record,
    checkSync: record,
    stop: record,
    connect() {},
  } as never);
  const { settings } = parseOptions({ peers: 'a', secret: 's'.repeat(32), dataDir: '/data' });
  const hosted = await realMachine(settings).startInstance({} as never, { log: undefined });
  for (const isLeaving of [true, false]) await hosted.register(isLeaving, false);
  expect(hosted.isLastOfVoter()).toBe(true);
  await hosted.stop('done');
  expect(calls).toEqual([
    ['registerHost', true, false],
    ['registerHost', false, false],
    ['isLastOfVoter', 500],
    ['done'],
  ]);
  expect(hosted.connect({ onOpen() {}, onFrame() {}, onClose() {} })).toBeUndefined();
});
