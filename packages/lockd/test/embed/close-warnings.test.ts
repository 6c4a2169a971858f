/** These tests need a real clock, because `close()` does not wait for a warning in virtual time. */
import { once } from 'node:events';
import { connect, type LockBody, type LockClient } from '@lockd/client';
import { HANG_MS } from '@lockd/testkit';
import { beforeAll, expect, test, vi } from 'vitest';
import { createNode } from '../../src/embed/create-node.ts';
import type { EmbeddedNode } from '../../src/embed/thread-bridge/embedded-node.ts';
import { configurations } from '../support/embedded.ts';

let node: EmbeddedNode;

beforeAll(async () => {
  const { members, remove } = await configurations(1);
  node = await createNode(members[0] ?? expect.unreachable(), { thread: 'caller' });
  return () => node.stop().then(remove);
});

test.each<[string, (client: LockClient, work: LockBody<unknown>) => Promise<unknown>, boolean]>([
  [
    'hangs',
    (client, work) => client.withLock('hung', (lock) => Promise.all([work(lock), new Promise(() => {})])),
    false,
  ],
  ['is an interrupted cronJob', (client, work) => client.cronJob('job', { key: 'k' }, work), false],
  [
    'has more items than the rate limit, and close() is called under a lock',
    (client, work) =>
      client.withLock('batch', () =>
        Promise.allSettled([1, 2, 3, 4, 5].map((id) => client.once(`${id}`, { key: 'k' }, work))),
      ),
    true,
  ],
])('Node.js has printed the warnings when close() resolves, if the work %s', async (what, start, isInside) => {
  const printed: string[] = [];
  vi.spyOn(process, 'emitWarning').mockImplementation((text) => process.nextTick(() => printed.push(String(text))));
  const client = await connect({ transport: node.localTransport(), releaseTimeout: what === 'hangs' ? 1 : HANG_MS });
  const work = vi.fn<LockBody<unknown>>(({ signal }) => once(signal, 'abort'));
  void start(client, work);
  await expect.poll(() => work).toHaveBeenCalledTimes(isInside ? 5 : 1);
  const close = () => client.close().then(() => printed.length);
  expect(await (isInside ? client.withLock('handler', close) : close())).toBe(isInside ? 4 : 1);
});
