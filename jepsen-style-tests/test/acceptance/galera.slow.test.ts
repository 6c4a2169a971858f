/** In Galera, the guard's row lock is local to its node. Of two transactions with one fence row, the first commit wins. */
import { chmodSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { isRetryable, sqlFence } from '@lockd/client/fencing';
import { type DatabaseServer, installedServers, type ServerProgram, startServer } from '@lockd/example-databases';
import { neighbouringPorts, until } from '@lockd/testkit';
import mysql from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';

const PROVIDER = '/usr/lib/galera/libgalera_smm.so';
const MARIADB = installedServers().find(({ name }) => name === 'MariaDB') as ServerProgram;
const isMissing = (MARIADB === undefined || !existsSync(PROVIDER)) && process.env['CI_REQUIRE_ALL'] !== '1';
const fence = sqlFence('mysql');
const rowsOf = async (result: Promise<[unknown, unknown]>) => (await result)[0] as mysql.RowDataPacket[];

/** A method of state transfer within one machine, which needs no further program. It runs in each data directory. */
const TRANSFER = `#!/bin/sh
shared=$(dirname "$0")
wait_for() { until [ -s "$1" ]; do [ -d "$shared" ] || exit 1; sleep 0.1; done; }
case "$*" in
  *'--role donor'*)
    echo 'flush tables'
    wait_for tables_flushed
    cp -R ib* mysql "$(cat "$shared/joiner")"
    mv tables_flushed "$shared/position"
    echo continue
    echo "done $(cat "$shared/position")" ;;
  *)
    pwd > "$shared/joiner"
    echo 'ready 127.0.0.1'
    wait_for "$shared/position"
    cat "$shared/position" ;;
esac
`;

describe.skipIf(isMissing)('on two writable nodes of Galera (needs MariaDB and Galera)', () => {
  const nodes: DatabaseServer[] = [];
  let scripts: string;
  let one: mysql.Pool;
  let two: mysql.Pool;

  /** Uses `port` and the next one. */
  async function startNode(port: number, seed: string): Promise<string> {
    const node = await startServer(MARIADB, [
      ...['--binlog-format=ROW', '--innodb-autoinc-lock-mode=2', '--wsrep-on', `--wsrep-provider=${PROVIDER}`],
      ...[
        '--wsrep-sst-method=copy',
        `--wsrep-cluster-address=gcomm://${seed}`,
        `--wsrep-node-address=127.0.0.1:${port}`,
      ],
      `--wsrep-provider-options=gmcast.listen_addr=tcp://127.0.0.1:${port};ist.recv_bind=127.0.0.1;gcache.size=4M;evs.suspect_timeout=PT60S;evs.inactive_timeout=PT120S`,
    ]);
    nodes.push(node);
    const admin = await mysql.createConnection({ socketPath: node.socket, user: 'root' });
    await until(
      'a node of Galera',
      async () => (await rowsOf(admin.query("SHOW STATUS LIKE 'wsrep_ready'")))[0]?.['Value'] === 'ON',
    );
    await admin.end();
    return node.socket;
  }

  beforeAll(async () => {
    scripts = mkdtempSync(join(tmpdir(), 'lockd-galera-'));
    // The servers may run as another user.
    chmodSync(scripts, 0o1777);
    writeFileSync(join(scripts, 'wsrep_sst_copy'), TRANSFER, { mode: 0o755 });
    vi.stubEnv('PATH', `${scripts}${delimiter}${process.env['PATH']}`);
    const first = await neighbouringPorts(4);
    const sockets = [await startNode(first, ''), await startNode(first + 2, `127.0.0.1:${first}`)];
    const admin = await mysql.createConnection({ socketPath: sockets[0] as string, user: 'root' });
    for (const sql of [
      'CREATE DATABASE test',
      'USE test',
      fence.createTable,
      'CREATE TABLE orders (id int PRIMARY KEY)',
    ])
      await admin.query(sql);
    await admin.end();
    const poolAt = (index: number) =>
      mysql.createPool({ socketPath: sockets[index] as string, user: 'root', database: 'test' });
    [one, two] = [poolAt(0), poolAt(1)];
    await until('the tables on the second node', () => two.query('SELECT id FROM orders').then(Boolean, () => false));
  }, 180_000);
  afterAll(async () => {
    await Promise.all([one?.end(), two?.end()]);
    for (const node of nodes) await node.stop();
    rmSync(scripts, { recursive: true });
  });

  test.each<[string, number, (db: mysql.PoolConnection) => unknown]>([
    ['returns', 1, () => 'not found'],
    ['throws', 2, () => Promise.reject(new Error('not found'))],
    [
      'throws, while another of its statements gets the conflict,',
      3,
      async (db) => {
        await db.query('SELECT id FROM orders').catch(() => {});
        throw new Error('not found');
      },
    ],
  ])('a function that %s "not found" is repeated if a former holder has committed the order', async (name, id, end) => {
    const find = (db: Pick<mysql.Pool, 'query'>) => rowsOf(db.query('SELECT id FROM orders WHERE id = ?', [id]));
    const [written, read] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const former = fence.transaction(one, { name, token: 1 }, async (db) => {
      await db.query('INSERT INTO orders VALUES (?)', [id]);
      written.resolve();
      await read.promise;
    });
    await written.promise;
    const next = fence.transaction(two, { name, token: 2 }, async (db) => {
      expect(await find(db)).toEqual([]);
      read.resolve();
      await former;
      await expect.poll(() => find(two)).toHaveLength(1);
      return end(db);
    });
    expect(await next.catch(isRetryable)).toBe(true);
    expect(await fence.transaction(two, { name, token: 2 }, find)).toEqual([{ id }]);
  });
});
