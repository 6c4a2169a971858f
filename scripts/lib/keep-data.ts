// Creates the fixtures of a standalone node, with the package that was built in `checkout`.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Sdk from '../../packages/client/src/index.ts';
import { LockdProcess, reservePorts, runCli, until } from '../../tools/testkit/index.ts';
import { createState, describeState, keepFolder, SESSION_OPTIONS } from './keep-state.ts';

const WHERES = ['in the snapshot', 'in the log'];

/** Archives the data directory of a killed node, with a snapshot and log entries after it. */
export function keepData(checkout: string, target: string): Promise<void> {
  return keepFolder(target, (folder) => withFilledNode(checkout, folder, () => {}));
}

export function keepBackup(checkout: string, target: string): Promise<void> {
  return keepFolder(target, async (folder) => {
    await withFilledNode(checkout, folder, async (bin, endpoint) => {
      const args = ['backup', join(folder, 'locks.backup'), '--endpoints', endpoint];
      const { code, stderr } = await runCli(args, {}, { bin });
      if (code !== 0) throw new Error(`lockd backup ended with ${code}: ${stderr}`);
    });
    rmSync(join(folder, 'n1'), { recursive: true });
  });
}

/** Starts a node in `folder`, creates and describes its state, calls `use`, and kills the node. */
async function withFilledNode(
  checkout: string,
  folder: string,
  use: (bin: string, endpoint: string) => unknown,
): Promise<void> {
  const first = await reservePorts(2);
  const [client, peer] = [`127.0.0.1:${first}`, `127.0.0.1:${first + 1}`];
  const settings = {
    name: 'n1',
    'data-dir': join(folder, 'n1'),
    'listen-client': client,
    'listen-peer': peer,
    'initial-cluster': `n1=${peer}`,
    'snapshot-min-bytes': '2000',
  };
  const flags = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, value]);
  const bin = join(checkout, 'bin/lockd.js');
  const node = new LockdProcess(['start', ...flags], {}, { bin, stdio: ['ignore', 'inherit', 'inherit'] });
  const clients: Sdk.LockClient[] = [];
  try {
    const sdk = (await import(pathToFileURL(join(checkout, 'dist/esm/client.js')).href)) as typeof Sdk;
    const metrics = async () => await (await fetch(`http://${client}/metrics`)).text();
    for (const where of WHERES) {
      clients.push(await sdk.connect({ endpoints: [`ws://${client}`], ...SESSION_OPTIONS }));
      await createState(clients.at(-1)!, where);
      await until('a snapshot', async () => /^lockd_snapshots_made_total [1-9]/m.test(await metrics()));
    }
    await describeState(clients[0]!, WHERES, folder);
    await use(bin, `ws://${client}`);
  } finally {
    node.child.kill('SIGKILL');
    await node.exited;
    // Otherwise the clients would keep reconnecting to the dead node for the hour that their requests wait.
    await Promise.all(clients.map((each) => each.close()));
  }
}
