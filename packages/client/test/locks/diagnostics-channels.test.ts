import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { readFileSync } from 'node:fs';
import { runInNewContext } from 'node:vm';
import { afterEach, expect, test } from 'vitest';
import { connected, outcome, type Scene } from '../support/setup.ts';

const CHANNELS = ['lockd:waited', 'lockd:held', 'lockd:lost'];
const told: unknown[] = [];
const listener = (message: unknown, channel: string | symbol): void => {
  told.push([channel, message]);
};
const listen = (): void => {
  for (const channel of CHANNELS) subscribe(channel, listener);
};

afterEach(() => {
  for (const channel of CHANNELS) unsubscribe(channel, listener);
  told.length = 0;
});

/**
 * Acquires a lock after 200 ms and holds it for 300 ms, makes a tryLock that finds it busy, and acquires another
 * lock that is stolen after 100 ms.
 */
async function work({ world, cluster, client }: Scene): Promise<void> {
  const free = cluster.occupy('a');
  const waiting = client.acquire('a');
  await world.advance(200);
  free();
  await world.settle();
  const lock = await waiting;
  const trying = client.tryLock('a');
  await world.advance(300);
  expect(await trying).toBeUndefined();
  const releasing = lock.release();
  await world.settle();
  await releasing;
  const stolen = client.acquire('b');
  await world.advance(100);
  expect((await stolen).held).toBe(true);
  cluster.take('b', 'stolen');
  await world.settle();
}

test('diagnostics channel subscribers receive the wait time, hold time and loss of each lock', async () => {
  listen();
  await work(await connected());
  expect(told).toMatchObject([
    ['lockd:waited', { name: 'a', waitedMs: 200, outcome: 'granted' }],
    ['lockd:waited', { name: 'a', waitedMs: 0, outcome: 'busy' }],
    ['lockd:held', { name: 'a', heldMs: 300 }],
    ['lockd:waited', { name: 'b', outcome: 'granted' }],
    ['lockd:held', { name: 'b', heldMs: 100 }],
    ['lockd:lost', { name: 'b', heldMs: 100, reason: 'stolen' }],
  ]);
});

test('the diagnostics channels report an aborted acquire as failed, and do not report locks ended by close() as lost', async () => {
  listen();
  const { world, client } = await connected();
  const held = client.acquire('a');
  await world.settle();
  await held;
  const controller = new AbortController();
  const waiting = outcome(client.acquire('a', { signal: controller.signal }));
  const reason = new Error('no more');
  controller.abort(reason);
  await world.settle();
  expect(waiting.error).toBe(reason);
  const closing = client.close({ force: true });
  await world.settle();
  await closing;
  expect(told).toMatchObject([
    ['lockd:waited', { outcome: 'granted' }],
    ['lockd:waited', { outcome: 'failed', error: reason }],
    ['lockd:held', { name: 'a' }],
  ]);
});

test('the documented OpenTelemetry example records waits, holds and losses', async () => {
  const page = readFileSync(new URL('../../../../docs/operate/monitoring.md', import.meta.url), 'utf8');
  const [, example = ''] = /```js\n(import \{ subscribe \}.*?)```/s.exec(page) ?? [];
  const measured: unknown[] = [];
  const instrument = (name: string) => ({
    record: (value: number, attributes: object) => measured.push([name, value, attributes]),
    add: (value: number, attributes: object) => measured.push([name, value, attributes]),
  });
  const meter = { createHistogram: instrument, createCounter: instrument };
  const listeners: [string, Parameters<typeof subscribe>[1]][] = [];
  const subscribing: typeof subscribe = (name, each) => {
    listeners.push([String(name), each]);
    subscribe(name, each);
  };
  runInNewContext(example.replace(/^import .*$/gm, ''), { subscribe: subscribing, metrics: { getMeter: () => meter } });
  await work(await connected());
  for (const [name, each] of listeners) unsubscribe(name, each);
  expect(measured).toContainEqual(['lockd.client.wait', 0.2, { name: 'a', outcome: 'granted' }]);
  expect(measured).toContainEqual(['lockd.client.hold', 0.3, { name: 'a' }]);
  expect(measured).toContainEqual(['lockd.client.lost', 1, { name: 'b', reason: 'stolen' }]);
});
