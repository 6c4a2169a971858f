import { once } from 'node:events';
import { createServer } from 'node:net';
import { neighbouringPorts } from '@lockd/testkit';
import { expect, onTestFinished, test, vi } from 'vitest';
import { refuseSharedPort } from '../../src/node/listeners.ts';

test.each(['darwin', 'win32'] as const)(
  "on %s, another program's wildcard listener is a conflict",
  async (platform) => {
    const address = { host: '127.0.0.1', port: await neighbouringPorts(1) };
    vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);
    await refuseSharedPort(address, 'clients');
    const other = createServer((stream) => stream.destroy()).listen(address.port);
    onTestFinished(() => void other.close());
    await once(other, 'listening');
    await expect(refuseSharedPort(address, 'clients')).rejects.toThrow('the port is in use by another process');
  },
);
