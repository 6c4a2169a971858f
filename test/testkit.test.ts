import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, test } from 'vitest';
import { freePorts as examplePorts } from '../examples/support/ports.ts';
import { claimPorts, neighbouringPorts, reservePorts } from '../tools/testkit/index.ts';

// The examples have their own port finder, so it is tested too. It must reserve ports in the same way as the test kit,
// or examples and tests could pick the same port.
test.each([
  ['neighbouringPorts', neighbouringPorts],
  ['reservePorts', reservePorts],
  ['the finder of the examples', examplePorts],
])(
  'the tests’ free-port helper (%s) reserves its ports against other tests, but leaves them free for a TCP server',
  async (_, find) => {
    const first = await find(3);
    for (const port of [first, first + 1, first + 2]) {
      expect(await claimPorts([port])).toBe(false);
      const server = createServer().listen(port, '127.0.0.1');
      await once(server, 'listening');
      await once(server.close(), 'close');
    }
  },
);

test('claimPorts() refuses to reserve a port on which a server listens', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as { readonly port: number };
  const isClaimed = await claimPorts([port]);
  await once(server.close(), 'close');
  expect(isClaimed).toBe(false);
});
