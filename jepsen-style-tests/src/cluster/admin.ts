import { webSocketTransport } from '@lockd/client';
import { type AdminAnswer, jsonCodec, PROTOCOL_VERSION, REPLY, TYPE } from '@lockd/client/protocol';
import { after } from '../clock.ts';

/**
 * Sends an admin request to one node only. Resolves to `undefined` if the node does not respond within `timeoutMs`, or
 * closes the connection first. The request may then have been executed or not.
 */
export function askAdmin(
  url: string,
  op: string,
  args: Readonly<Record<string, unknown>> = {},
  timeoutMs = 20_000,
): Promise<AdminAnswer | undefined> {
  return new Promise((resolve) => {
    let end = (): void => {};
    const cancel = after(timeoutMs, () => done(undefined));
    const done = (answer: AdminAnswer | undefined): void => {
      cancel();
      resolve(answer);
      end();
      end = () => {};
    };
    const connection = webSocketTransport({ codec: 'json' }).open(url, {
      onOpen: () => connection.send(jsonCodec.encode([['hello', { version: PROTOCOL_VERSION, client: 'operator' }]])),
      onFrame: (frame) => {
        for (const message of jsonCodec.decode(frame)) {
          if (message[TYPE] === 'welcome') connection.send(jsonCodec.encode([['admin', 1, op, args]]));
          if (message[TYPE] === 'result') done(message[REPLY.result.value] as AdminAnswer);
          if (message[TYPE] === 'error') done(undefined);
        }
      },
      onClose: () => done(undefined),
    });
    end = () => connection.close();
  });
}
