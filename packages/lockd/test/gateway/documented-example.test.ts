import { readFileSync } from 'node:fs';
import { RawClient } from '@lockd/testkit/raw-client';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestNodes } from '../support/nodes.ts';

type Message = readonly [name: string, ...fields: unknown[]];

const page = readFileSync(new URL('../../../client/PROTOCOL.md', import.meta.url), 'utf8');
/**
 * The frames of the example in packages/client/PROTOCOL.md, without the `welcome` message, which the page abbreviates.
 */
const frames = [...page.matchAll(/^([→←]) (\[\[.*\]\])/gm)].map(([, arrow, frame = '']) => ({
  isClient: arrow === '→',
  messages: JSON.parse(frame.replace(/\["welcome",.*\}\],?/, '')) as readonly Message[],
}));

let nodes: TestNodes;
beforeAll(async () => {
  nodes = await TestNodes.start(1);
});
afterAll(() => nodes.stop(), 30_000);

test('a node answers the example conversation in packages/client/PROTOCOL.md as documented', async () => {
  const url = (await nodes.leader()).clientUrl;
  const other = await RawClient.connect(url);
  const others = await other.open('somebody else');
  other.send(['acquire', others, 1, 0, 'invoice:8', 0, null, null]);
  await other.next('granted');

  let client: RawClient | undefined;
  let session = 0;
  for (const { isClient, messages } of frames) {
    if (isClient && messages[0]?.[0] === 'hello') {
      if (client !== undefined) {
        client.drop();
        other.send(['release', others, 2, 1, 1]);
        await other.next('ok');
      }
      client = await RawClient.dial(url);
    }
    if (isClient) {
      const text = JSON.stringify(messages).replaceAll(/\b91\b/g, String(session));
      client?.sendFrame(text.replace('"c1"', 'null').replace(',90,', ',0,'));
      continue;
    }
    for (const message of messages) {
      const answer = await client?.next(message[0] as 'ok');
      if (message[0] === 'opened') session = answer?.[2] as number;
      // Log indexes and session IDs differ between runs.
      const shape = (value: unknown): string => JSON.stringify(value).replaceAll(/\b9\d\b|\b\d{16}\b/g, 'index');
      expect(shape(answer)).toBe(shape(message));
    }
  }
  expect(await client?.closed()).toBe(1000);
  other.close();
});
