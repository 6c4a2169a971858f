import type { LockClient, Transport } from '@lockd/client';
import { msgpackCodec, PROTOCOL_VERSION } from '@lockd/client/protocol';
import { onTestFinished, vi } from 'vitest';
import * as connection from '../../src/cli/client/connection.ts';
import * as queries from '../../src/cli/client/query.ts';
import { Settings } from '../../src/cli/common/settings.ts';
import { realClock } from '../../src/support/clock.ts';
import { clientUrlOf } from '../../src/testing/simulated-node.ts';
import type { TestCluster } from '../../src/testing/test-cluster.ts';

type Command = (name: string, settings: Settings) => Promise<number>;

/** Runs commands of the CLI against a simulated cluster. Pass `tap` to `TestCluster.open`, and then call `attach`. */
export function simulatedCli() {
  let transport: Transport;
  const query: queries.Query = (build) =>
    new Promise((resolve, reject) => {
      const hello = ['hello', { version: PROTOCOL_VERSION, client: 'test' }];
      const link = transport.open(clientUrlOf('n1'), {
        onOpen: () => link.send(msgpackCodec.encode([hello, build(1)])),
        onFrame(frame) {
          for (const [type, , value] of msgpackCodec.decode(frame)) {
            if (type === 'result') resolve(value as never);
            if (type === 'result' || type === 'error') link.close();
          }
        },
        onClose: () => reject(new Error('the simulated node has refused the request')),
      });
    });
  return {
    query,
    tap: (own: Transport): Transport => (transport ??= own) && own,
    /** Returns a function that resolves to the output of a command. */
    attach(cluster: TestCluster, operator: LockClient) {
      vi.spyOn(connection, 'withClient').mockImplementation((_settings, use) => use(operator));
      vi.spyOn(queries, 'queryFor').mockResolvedValue(query);
      vi.spyOn(realClock, 'wallMs').mockImplementation(() => cluster.date.getTime());
      onTestFinished(() => void vi.restoreAllMocks());
      return async (command: Command, name: string, output = 'text'): Promise<string> => {
        const printed: string[] = [];
        const write = vi.spyOn(process.stdout, 'write').mockImplementation((text) => printed.push(String(text)) > 0);
        await cluster.advanceUntil(command(name, new Settings({ output }, {}))).finally(() => write.mockRestore());
        return printed.join('');
      };
    },
  };
}
