import { randomBytes } from 'node:crypto';
import { ListenError } from '../../gateway/listener.ts';
import { realClock } from '../../support/clock.ts';
import { accessOf } from '../client/access.ts';
import { ClusterReader } from '../client/cluster-reader.ts';
import { endpointsOf } from '../client/target.ts';
import { CommandFailure, EXIT, INTERRUPTIONS } from '../common/exit-codes.ts';
import { print, printJson } from '../common/output.ts';
import { type Settings, usage } from '../common/settings.ts';
import { serveDashboard } from './dashboard-server.ts';

const KEY_BYTES = 16;
const MAX_PORT = 65_535;

/** `lockd dashboard`: serves the dashboard on loopback until it is interrupted. */
export async function dashboard(settings: Settings): Promise<number> {
  const port = portOf(settings);
  const target = { endpoints: () => endpointsOf(settings), access: () => accessOf(settings) };
  const reader = new ClusterReader(target, realClock);
  try {
    // Query the cluster once, so that wrong settings make the command fail. Later failures are only shown on the page.
    await reader.status();
    const key = randomBytes(KEY_BYTES).toString('hex');
    const listener = await serveDashboard({ port, key, reader, clock: realClock });
    const interrupted = new Promise((resolve) => {
      for (const signal of INTERRUPTIONS) process.once(signal, resolve);
    });
    // The key is not in the URL, because clicking a link passes the URL to the browser as a command-line argument,
    // which other users can see.
    const url = `http://127.0.0.1:${listener.address.port}/`;
    if (settings.isJson) printJson({ event: 'ready', url, key });
    else
      print(
        `Open ${url} and enter this key:`,
        '',
        `  ${key}`,
        '',
        'The dashboard is read-only. Press Ctrl-C to stop it.',
      );
    await interrupted;
    await listener.close();
    return EXIT.ok;
  } catch (error) {
    if (!(error instanceof ListenError)) throw error;
    throw new CommandFailure(`${error.message}. Change --listen-port, or omit it`, EXIT.listen);
  } finally {
    reader.close();
  }
}

function portOf(settings: Settings): number {
  settings.refuseEmpty('listen-port');
  const text = settings.text('listen-port')?.trim() ?? '0';
  if (/^\d+$/.test(text) && Number(text) <= MAX_PORT) return Number(text);
  throw usage(`--listen-port ${text}: expected a number up to ${MAX_PORT}. The dashboard listens only on 127.0.0.1`);
}
