import { connect, type NameInfo } from '@lockd/client';
import { LockdProcess } from '@lockd/testkit';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestNodes } from '../../support/nodes.ts';

let nodes: TestNodes;
let endpoint: string;
beforeAll(async () => {
  nodes = await TestNodes.start(1);
  endpoint = (await nodes.leader()).clientUrl;
});
afterAll(() => nodes.stop());

const linesOf = (watcher: LockdProcess, count: number): Promise<string[]> =>
  watcher.until(`${count} lines`, () => {
    const lines = watcher.stdout.split('\n').slice(0, -1);
    return lines.length >= count ? lines : undefined;
  });

test('lockd watch prints a line for each change of a lock, and exits with code 0 on SIGINT or when its output pipe closes', async () => {
  await using client = await connect({ endpoints: [endpoint] });
  const text = new LockdProcess(['watch', 'job', '--endpoints', endpoint]);
  const json = new LockdProcess(['watch', 'job', '--endpoints', endpoint, '-o', 'json']);
  try {
    await Promise.all([linesOf(text, 1), linesOf(json, 1)]);
    const lock = await client.acquire('job', { metadata: { step: 'one\u001b[2J' } });
    expect(await linesOf(text, 2)).toEqual([
      expect.stringMatching(/^\d{4}-\S+Z {2}job is free\.$/),
      expect.stringMatching(/Z {2}job is held .*by .*step="one\\u001b\[2J"/),
    ]);
    const states = (await linesOf(json, 2)).map((line) => JSON.parse(line) as NameInfo);
    expect(states).toMatchObject([{ holders: [] }, { name: 'job', holders: [{ token: lock.token }] }]);

    text.child.kill('SIGINT');
    json.child.stdout?.destroy();
    await lock.release();
    expect([await text.ended(), await json.ended(), text.stderr, json.stderr]).toEqual([0, 0, '', '']);
    expect((await client.status()).sessions).toBe(1);
  } finally {
    for (const { child } of [text, json]) child.kill('SIGKILL');
  }
});
