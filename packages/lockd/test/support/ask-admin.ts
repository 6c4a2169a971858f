import type { AdminAnswer } from '@lockd/client/protocol';
import { RawClient } from '@lockd/testkit/raw-client';

/** Sends an admin operation to the node at `url`, and resolves to the response. */
export async function askAdmin(url: string, op: string): Promise<AdminAnswer> {
  const client = await RawClient.connect(url);
  client.send(['admin', 1, op, {}]);
  const [, , answer] = await client.next('result');
  client.close();
  return answer as AdminAnswer;
}
