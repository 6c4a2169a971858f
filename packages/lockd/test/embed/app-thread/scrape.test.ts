import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { scrape } from '../../../src/embed/app-thread/scrape.ts';
import { FakeClock } from '../../support/fake-clock.ts';

const METRICS = '# HELP lockd_held Locks.\nlockd_held 1\n';

test.each<[string, string, (response: ServerResponse, clock: FakeClock) => unknown]>([
  ['a node', METRICS, (response) => response.end(METRICS)],
  ['another program', "does not serve lockd's metrics", (response) => response.end('<html>')],
  ['a frozen node', 'does not respond within 2000 ms', (_, clock) => clock.advance(2000)],
  ['a node that crashes', 'aborted', (response) => response.write(METRICS, () => response.destroy())],
])('a scrape of %s ends with %j, and closes its connection', async (_, expected, respond) => {
  const clock = new FakeClock();
  const server = createServer((_request, response) => void respond(response, clock));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  const socket = connect(address);
  expect(await scrape(address, socket, clock).catch(String)).toContain(expected);
  expect(socket.destroyed).toBe(true);
});
