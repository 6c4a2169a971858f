/** A database server with the banks' tables, and the audit of its money. */
import { sqlFence } from '@lockd/client/fencing';
import { type DatabaseServer, type ServerProgram, startServer } from '@lockd/example-databases';
import { requireLibrary, snippetWith } from '@lockd/example-databases/libraries';
import { accountsOf, type Bank, type Dialect, type Receipt, rowsOf } from './bank.ts';

interface Connection {
  query(sql: string): Promise<unknown>;
  end(): Promise<void>;
}

/** The ledger has no unique key, which would hide a repeated transfer. Prisma has a model of `accounts`. */
const TABLES = [
  'CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL)',
  'CREATE TABLE ledger (transfer varchar(40), source int, target int, amount int)',
];

export class Database {
  readonly name: string;
  readonly dialect: Dialect;
  readonly server: DatabaseServer;
  readonly #admin: Connection;

  private constructor(name: string, dialect: Dialect, server: DatabaseServer, admin: Connection) {
    this.name = name;
    this.dialect = dialect;
    this.server = server;
    this.#admin = admin;
  }

  /** About half of the freezes exceed the server's timeout for idle transactions. */
  static async start(program: ServerProgram): Promise<Database> {
    const dialect = program.name === 'PostgreSQL' ? 'postgresql' : 'mysql';
    const server = await startServer(program);
    const admin: Connection = await (dialect === 'postgresql'
      ? new (requireLibrary('pg').Client)({ host: server.socket, user: 'postgres' }).connect()
      : requireLibrary('mysql2/promise').createConnection({ socketPath: server.socket, user: 'root' }));
    const settings =
      dialect === 'postgresql'
        ? [snippetWith('ALTER ROLE').replace('10s', '1s')]
        : [
            'CREATE DATABASE test',
            'USE test',
            'SET GLOBAL idle_transaction_timeout = 1, innodb_flush_log_at_trx_commit = 0',
          ];
    for (const sql of [...settings, sqlFence(dialect).createTable, ...TABLES]) await admin.query(sql);
    return new Database(program.name, dialect, server, admin);
  }

  async openAccounts(bank: Bank): Promise<void> {
    for (const id of accountsOf(bank)) await this.#admin.query(`INSERT INTO accounts VALUES (${id}, 0)`);
  }

  /** Applies to new connections. */
  async setIsolation(level: string): Promise<void> {
    await this.#admin.query(
      this.dialect === 'postgresql'
        ? `ALTER ROLE CURRENT_USER SET default_transaction_isolation = '${level}'`
        : `SET GLOBAL TRANSACTION ISOLATION LEVEL ${level}`,
    );
  }

  /** Returns what is wrong with a bank. Transfers may go on, because each check reads one snapshot. */
  async audit(bank: Bank, receipts: readonly Receipt[]): Promise<readonly string[]> {
    const known = receipts.filter(({ outcome }) => outcome !== 'unknown');
    const ids = accountsOf(bank).join();
    const sum = (side: string): string => `(SELECT coalesce(sum(amount), 0) FROM ledger WHERE ${side} = accounts.id)`;
    const unbalanced = `SELECT id FROM accounts WHERE id IN (${ids}) AND balance <> ${sum('target')} - ${sum('source')}`;
    const ledger = rowsOf(await this.#admin.query(`SELECT transfer FROM ledger WHERE source IN (${ids})`));
    const booked = new Set(ledger.map(({ transfer }) => transfer));
    const wrong = known.filter(({ transfer, outcome }) => booked.has(transfer) !== (outcome === 'committed'));
    const counts = {
      'balances that differ from the ledger': rowsOf(await this.#admin.query(unbalanced)).length,
      'transfers applied twice': ledger.length - booked.size,
      'committed transfers that are missing': wrong.filter(({ outcome }) => outcome === 'committed').length,
      'failed transfers that are applied': wrong.filter(({ outcome }) => outcome !== 'committed').length,
    };
    return Object.entries(counts).flatMap(([what, count]) => (count > 0 ? [`${what}: ${count}`] : []));
  }

  async stop(): Promise<void> {
    await this.#admin.end();
    await this.server.stop();
  }
}
