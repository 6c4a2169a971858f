// Creates a data directory for upgrade tests, as a released version leaves it when it is killed. It has a lock of every
// kind, a snapshot, and log entries after the snapshot.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { LockdProcess, reservePorts, until } from '../../tools/testkit/index.js';
import { run } from './run.mjs';

/**
 * Runs the build in `checkout` to create the data directory. Writes the directory to the archive `target`, together
 * with the expected state of each lock.
 */
export async function keepData(checkout, target) {
  const folder = mkdtempSync(join(tmpdir(), 'lockd-data-'));
  const first = await reservePorts(2);
  const [client, peer] = [first, first + 1].map((port) => `127.0.0.1:${port}`);
  const settings = {
    name: 'n1',
    'data-dir': join(folder, 'n1'),
    'listen-client': client,
    'listen-peer': peer,
    'initial-cluster': `n1=${peer}`,
    'snapshot-min-bytes': '2000',
  };
  const flags = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, value]);
  const bin = join(checkout, 'packages/lockd/bin/lockd.js');
  const node = new LockdProcess(['start', ...flags], {}, { bin, stdio: ['ignore', 'inherit', 'inherit'] });
  try {
    const sdk = await import(pathToFileURL(join(checkout, 'packages/client/dist/index.js')).href);
    // Turn off `identity`, so that the archive does not contain this machine's host name.
    const connect = () => sdk.connect({ endpoints: [`ws://${client}`], sessionTtl: '1h', identity: false });
    const first = await connect();
    await take(first, 'in the snapshot');
    const metrics = async () => await (await fetch(`http://${client}/metrics`)).text();
    await until('a snapshot', async () => /^lockd_snapshots_made_total [1-9]/m.test(await metrics()));
    const second = await connect();
    await take(second, 'in the log');
    const names = await first.list();
    node.child.kill('SIGKILL');
    await node.exited;
    writeFileSync(join(folder, 'names.json'), `${JSON.stringify(names, undefined, 2)}\n`);
    const code = await run('tar', ['-czf', target, '-C', folder, 'n1', 'names.json']);
    if (code !== 0) throw new Error(`tar ended with ${code}`);
    // Close the clients. Otherwise they would keep reconnecting to the dead node for the hour that their requests wait.
    await Promise.all([first.close(), second.close()]);
  } finally {
    node.child.kill('SIGKILL');
    rmSync(folder, { recursive: true, force: true });
  }
}

async function take(client, where) {
  const named = (what) => `${where}: ${what}`;
  const plain = await client.acquire(named('plain'), { metadata: { where, ключ: 'значение' } });
  await client.acquire(named('plain'), { reentrant: plain });
  await client.acquire(named('shared'), { mode: 'shared' });
  await client.acquire(named('reserved'), { minHold: '1h', lockDelay: '1h' });
  await client.acquire(named('leased'), { lease: '1h' });
  await client.acquire(named('bounded'), { maxHold: '2h' });
  await client.acquireAll([named('a'), named('b'), named('c')]);
  await client.semaphore(named('permits'), { limit: 3 }).acquire();
  await client.once(named('once'), { key: 'first' }, () => 'done');
  if (client.keyed !== undefined) {
    await client.keyed.acquire(named('keyed'), { key: 'the key of this archive', lease: '1h' });
    await client.latch(named('latch'), { count: 2 }).countDown('first');
  }
  client.acquire(named('plain'), { wait: '1h' }).catch(() => {});
  for (let more = 0; more < 50; more += 1) await client.acquire(named(`many ${more}`));
}
