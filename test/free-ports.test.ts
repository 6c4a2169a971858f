import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, test } from 'vitest';
import { findFreePorts } from '../bench/src/processes/ports.ts';
import { freePorts } from '../examples/support/ports.js';
import { neighbouringPorts } from '../packages/lockd/test/support/ports.ts';

// These run beside each other in CI. They avoid each other's ports only if all of them claim a port in the same way.
test.each([
  ['benchmarks', findFreePorts],
  ['examples and scripts', freePorts],
  ['tests', neighbouringPorts],
])('%s claim each port with a UDP socket, and leave it free for a server', async (_, find) => {
  const first = await find(3);
  for (const port of [first, first + 1, first + 2]) {
    const socket = createSocket('udp4').bind(port, '127.0.0.1');
    await expect(once(socket, 'listening').finally(() => socket.close())).rejects.toMatchObject({ code: 'EADDRINUSE' });
    const server = createServer().listen(port, '127.0.0.1');
    await once(server, 'listening');
    await once(server.close(), 'close');
  }
});
