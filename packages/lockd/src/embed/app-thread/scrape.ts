import type { Socket } from 'node:net';
import { directRequest } from '@lockd/client/node';
import { formatHostPort, type HostPort } from '../../config/addresses.ts';
import { type Clock, within } from '../../support/clock.ts';

const TIMEOUT_MS = 2000;
/** Far more than the metrics of the largest cluster. */
const MAX_LENGTH = 16 * 1024 * 1024;

/** Reads `/metrics` through a new connection to the instance at `address`, and closes it. Rejects after 2 s. */
export async function scrape(address: HostPort, socket: Socket, clock: Pick<Clock, 'after'>): Promise<string> {
  const response = new Promise<string>((resolve, reject) => {
    socket.on('error', reject);
    const request = directRequest({ ...address, path: '/metrics', createConnection: () => socket });
    request.on('response', (body) => {
      let text = '';
      body.setEncoding('utf8').on('data', (chunk: string) => {
        text += chunk;
        if (text.length > MAX_LENGTH) reject(new Error('the response is too long'));
      });
      body.on('end', () => resolve(text)).on('error', reject);
    });
    request.on('error', reject).end();
  });
  const text = await within(clock, TIMEOUT_MS, response).finally(() => socket.destroy());
  // Any other text would make Prometheus discard the application's own metrics too.
  if (text?.startsWith('# HELP lockd_') === true) return text;
  const problem = text === undefined ? `does not respond within ${TIMEOUT_MS} ms` : "does not serve lockd's metrics";
  throw new Error(`${formatHostPort(address)} ${problem}`);
}
