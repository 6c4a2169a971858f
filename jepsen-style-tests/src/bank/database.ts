/** A database server with the banks' tables, and the audit of its money. */
import { sqlFence } from '@lockd/client/fencing';
import {
  type DatabaseServer,
  type ServerProgram,
  startPgpool,
  startServer,
  startStandby,
} from '@lockd/example-databases';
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

const LEVELS = ['READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE'];
/** Longer than the time between two transfers. */
const STANDBY_LAG_MS = 200;

export class Database {
  readonly name: string;
  readonly dialect: Dialect;
  /** Where the tellers connect. */
  readonly socket: string;
  /** The isolation levels that work there. */
  readonly levels: readonly string[];
  /** The primary comes first. */
  readonly #servers: readonly DatabaseServer[];
  readonly #admin: Connection;

  private constructor(name: string, dialect: Dialect, servers: readonly DatabaseServer[], admin: Connection) {
    const hasStandby = servers.length > 1;
    this.name = hasStandby ? 'Pgpool-II' : name;
    this.dialect = dialect;
    this.socket = (servers.at(-1) as DatabaseServer).socket;
    // A standby refuses every statement if the default is SERIALIZABLE.
    this.levels = hasStandby ? LEVELS.slice(0, -1) : LEVELS;
    this.#servers = servers;
    this.#admin = admin;
  }

  /**
   * About half of the freezes exceed the server's timeout for idle transactions. `pgpool` is the path of Pgpool-II, which
   * then runs in front of the server and a lagging standby.
   */
  static async start(program: ServerProgram, pgpool?: string): Promise<Database> {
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
    if (pgpool === undefined) return new Database(program.name, dialect, [server], admin);
    const standby = await startStandby(program, server.socket, STANDBY_LAG_MS);
    // Pgpool-II would otherwise reuse sessions with an earlier isolation level.
    const router = await startPgpool(pgpool, server.socket, standby.socket, {
      num_init_children: 100,
      connection_cache: 'off',
    });
    return new Database(program.name, dialect, [server, standby, router], admin);
  }

  /** Whether Pgpool-II, if there is one, still sends a plain read to the standby. */
  async isRoutingAsStarted(): Promise<boolean> {
    if (this.#servers.length === 1) return true;
    const client: Connection = await new (requireLibrary('pg').Client)({
      host: this.socket,
      user: 'postgres',
    }).connect();
    const [row] = rowsOf(await client.query('SHOW transaction_read_only').finally(() => client.end()));
    return row?.['transaction_read_only'] === 'on';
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
    for (const server of this.#servers.toReversed()) await server.stop();
  }
}
