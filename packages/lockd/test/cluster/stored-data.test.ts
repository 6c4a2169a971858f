import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { connect, type LockClient, type NameInfo } from '@lockd/client';
import { freePorts, oldestAndNewest, until } from '@lockd/testkit';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { LockNode } from '../../src/node/lock-node.ts';
import { askAdmin } from '../support/ask-admin.ts';

/**
 * Data directories that released versions left behind when they were killed. `scripts/keep-release.mjs` creates them.
 * Those named `-dev` come from a build before that release.
 */
const KEPT = fileURLToPath(new URL('data', import.meta.url));

let directory: string;
let node: LockNode | undefined;
let client: LockClient | undefined;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'lockd-stored-'));
});
afterEach(async () => {
  await client?.close();
  await node?.stop();
  node = undefined;
  rmSync(directory, { recursive: true, force: true });
});

async function start(): Promise<LockNode> {
  const [port] = await freePorts(1);
  const listenPeer = { host: '127.0.0.1', port: port as number };
  node = await LockNode.start({
    name: 'n1',
    dataDir: join(directory, 'n1'),
    listenClient: { host: '127.0.0.1', port: 0 },
    listenPeer,
    initialCluster: new Map([['n1', `127.0.0.1:${port}`]]),
    electionTimeoutMs: 300,
    heartbeatMs: 50,
  });
  const started = node;
  await until('it serves', () => started.isServing || undefined);
  client = await connect({ endpoints: [started.clientUrl] });
  return started;
}

/** Fields that version 0.1 does not report. */
const LATER = new Set(['reservations', 'reservationCount', 'since', 'isDisconnected', 'waitsFor', 'restMs']);
const asFirst = (shown: object, later: ReadonlySet<string> = LATER): object =>
  Object.fromEntries(Object.entries(shown).filter(([key]) => !later.has(key)));

/** Reduces a listing to the fields that version 0.1 reports, without the log index. */
const namesIn = (list: readonly NameInfo[]): object[] =>
  list.map((row) => ({
    ...asFirst(row),
    index: 0,
    holders: row.holders.map((holder) => asFirst(holder)),
    waiters: row.waiters.map((waiter) => asFirst(waiter, new Set([...LATER, 'metadata']))),
  }));

const versions = oldestAndNewest(readdirSync(KEPT).map((file) => basename(file, '.tar.gz')));

describe.each(versions)('data of a released version: %s', (version) => {
  test('a data directory of a released version opens with all its locks, also after lockd finish-upgrade and a restart', async () => {
    execFileSync('tar', ['-xzf', join(KEPT, `${version}.tar.gz`), '-C', directory]);
    const kept = namesIn(JSON.parse(readFileSync(join(directory, 'names.json'), 'utf8')));
    expect(kept.length).toBeGreaterThan(100);

    const first = await start();
    expect(namesIn(await (client as LockClient).list())).toEqual(kept);
    for (const where of ['in the snapshot', 'in the log']) {
      const repeated = await (client as LockClient).once(`${where}: once`, { key: 'first' }, () => 'again');
      expect(repeated.ran).toBe(false);
    }
    for (const { name, holders } of await (client as LockClient).list()) {
      if (holders[0]?.isKeyed !== true) continue;
      const extended = await (client as LockClient).keyed.extend(name, 'the key of this archive', '1h');
      expect(extended.token).toBe(holders[0].token);
    }
    expect(await askAdmin(first.clientUrl, 'finish-upgrade')).toMatchObject({ ok: true, level: LATEST_LEVEL });
    await (client as LockClient).close();
    await first.stop();

    const second = await start();
    expect(second.status().level).toBe(LATEST_LEVEL);
    expect(namesIn(await (client as LockClient).list())).toEqual(kept);
  });
});
