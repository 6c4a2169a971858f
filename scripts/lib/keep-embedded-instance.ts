// The application of keep-embedded.ts. It creates its state, and kills itself.

import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import threads from 'node:worker_threads';
import type * as Lockd from '../../packages/lockd/src/index.ts';
import { createState, describeState, SESSION_OPTIONS } from './keep-state.ts';

// The worker thread stores the host name, and no fixture may contain this machine's.
const RENAME = `import os from 'node:os';
import { syncBuiltinESMExports } from 'node:module';
os.hostname = () => 'kept-host';
syncBuiltinESMExports();`;
threads.Worker = class extends threads.Worker {
  constructor(file: string | URL, options?: threads.WorkerOptions) {
    const program = `${RENAME} await import(${JSON.stringify(file)});`;
    super(new URL(`data:text/javascript,${encodeURIComponent(program)}`), options);
  }
};
syncBuiltinESMExports();

const [entry, mode, port, folder] = process.argv.slice(2) as [string, string, string, string];
const { embed } = (await import(entry)) as typeof Lockd;
const cluster: Lockd.EmbedOptions =
  mode === 'member'
    ? { peers: [`127.0.0.1:${port}`], host: '127.0.0.1', secret: 'the-secret-of-this-archive-is-public', minVoters: 1 }
    : { peers: 'this-machine' };
const locks = await embed({ ...cluster, port, dataDir: join(folder, 'data'), ...SESSION_OPTIONS });
if (mode === 'member') await locks.cluster.init();
await createState(locks, 'in the log');
await describeState(locks, ['in the log'], folder);
process.kill(process.pid, 'SIGKILL');
