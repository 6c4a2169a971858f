/** The databases that fences are tested on, behind a common interface. */
import { rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { SqlDialect } from '@lockd/client/fencing';
import { installedServers, type ServerProgram, startServer } from '@lockd/example-databases';
import mysql from 'mysql2/promise';
import sqlite from 'node-sqlite3-wasm';
import pg from 'pg';

/** One database connection. */
export interface Session {
  /** Returns the driver's result. */
  readonly query: (sql: string, values?: string[]) => unknown;
  begin(level: string): Promise<void>;
  close(): Promise<void>;
}

export interface Database {
  readonly dialect: SqlDialect;
  /** The server's socket, or the file of a SQLite database. */
  readonly place: string;
  connect(): Promise<Session>;
  stop(): Promise<void>;
}

export type DatabaseName = 'SQLite' | ServerProgram['name'];

const installed: readonly ServerProgram[] = installedServers();

/** The installed servers. If MySQL is installed, it is tested in addition to MariaDB. */
export const SERVERS: readonly ServerProgram['name'][] = installed.map(({ name }) => name);
export const MISSING: readonly DatabaseName[] = (['PostgreSQL', 'MariaDB'] as const).filter(
  (name) => !SERVERS.includes(name),
);

/** Returns the isolation levels of a database, weakest first. For SQLite, returns its transaction modes instead. */
export function levelsOf(name: DatabaseName): readonly string[] {
  if (name === 'SQLite') return ['DEFERRED', 'IMMEDIATE', 'EXCLUSIVE'];
  const levels = ['READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE'];
  return name === 'PostgreSQL' ? levels : ['READ UNCOMMITTED', ...levels];
}

export function openDatabase(name: DatabaseName): Promise<Database> {
  const program = installed.find((candidate) => candidate.name === name);
  if (program === undefined) return Promise.resolve(openSqlite());
  return name === 'PostgreSQL' ? openPostgresql(program) : openMysql(program);
}

function openSqlite(): Database {
  const file = join(tmpdir(), `lockd-fence-${process.pid}.db`);
  return {
    dialect: 'sqlite',
    place: file,
    connect() {
      const connection = new sqlite.Database(file);
      return Promise.resolve({
        query: (sql, values) => connection.all(sql, values),
        begin: async (kind) => connection.exec(`BEGIN ${kind}`),
        close: async () => connection.close(),
      });
    },
    stop: async () => rmSync(file, { force: true }),
  };
}

async function openPostgresql(program: ServerProgram): Promise<Database> {
  const server = await startServer(program);
  return {
    dialect: 'postgresql',
    place: server.socket,
    async connect() {
      const client = new pg.Client({ host: server.socket, user: 'postgres', database: 'postgres' });
      // The client emits an error if the server closes the connection.
      client.on('error', () => {});
      await client.connect();
      return {
        query: (sql, values) => client.query(sql, values),
        begin: async (level) => {
          await client.query(`BEGIN ISOLATION LEVEL ${level}`);
        },
        close: () => client.end(),
      };
    },
    stop: () => server.stop(),
  };
}

async function openMysql(program: ServerProgram): Promise<Database> {
  const server = await startServer(program);
  const options = { socketPath: server.socket, user: 'root' };
  const first = await mysql.createConnection(options);
  await first.query('CREATE DATABASE test');
  await first.end();
  return {
    dialect: 'mysql',
    place: server.socket,
    async connect() {
      const connection = await mysql.createConnection({ ...options, database: 'test' });
      connection.on('error', () => {});
      return {
        query: (sql, values) => connection.query(sql, values),
        async begin(level) {
          await connection.query(`SET TRANSACTION ISOLATION LEVEL ${level}`);
          await connection.query('START TRANSACTION');
        },
        close: async () => connection.destroy(),
      };
    },
    stop: () => server.stop(),
  };
}

/** Returns the rows of a query result, in any driver's format. */
export async function rowsOf(result: unknown): Promise<readonly Readonly<Record<string, unknown>>[]> {
  const settled = (await result) as { readonly rows?: unknown } & readonly unknown[];
  return (settled.rows ?? (Array.isArray(settled[0]) ? settled[0] : settled)) as never;
}
