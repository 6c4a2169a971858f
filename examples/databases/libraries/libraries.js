// Opens a database with each library, as an application does. `place` is the server's socket, or a SQLite file.
// `Library` in ../src/libraries.ts describes the results.
import { createRequire } from 'node:module';

const require = createRequire(import.meta.url);
const pgOptions = (host) => ({ host, user: 'postgres', database: 'postgres' });
const mysqlOptions = (socketPath) => ({ socketPath, user: 'root', database: 'test' });
const ignore = () => {};
// The error listeners are those of the guide.
const pgPool = (place) =>
  new (require('pg').Pool)(pgOptions(place))
    .on('error', ignore)
    .on('connect', (connection) => connection.on('error', ignore));
const postgresJs = (place) => require('postgres').default({ ...pgOptions(place), onnotice() {} });
const betterSqlite = (place) => new (require('better-sqlite3'))(place);

function driver(pool, checkOut) {
  return {
    async transaction(body) {
      const connection = await checkOut();
      try {
        await connection.query('BEGIN');
        await body({ connection });
        await connection.query('COMMIT');
      } catch (error) {
        await connection.query('ROLLBACK');
        throw error;
      } finally {
        connection.release();
      }
    },
    outside: { connection: pool },
    close: () => pool.end(),
  };
}

function knex(client, connection) {
  const db = require('knex')({ client, connection, useNullAsDefault: true });
  return {
    transaction: (body) => db.transaction((tx) => body({ tx })),
    outside: { tx: db },
    close: () => db.destroy(),
  };
}

function kysely(dialect, options) {
  const { Kysely, CompiledQuery, CamelCasePlugin, [dialect]: Dialect } = require('kysely');
  const db = new Kysely({ dialect: new Dialect(options), plugins: [new CamelCasePlugin()] });
  return {
    transaction: (body) => db.transaction().execute(async (tx) => body({ tx, CompiledQuery })),
    outside: { tx: db, CompiledQuery },
    close: () => db.destroy(),
  };
}

function drizzle(entry, client, close = () => client.end()) {
  const { sql } = require('drizzle-orm');
  const db = require(`drizzle-orm/${entry}`).drizzle({ client });
  return { transaction: async (body) => db.transaction((tx) => body({ tx, sql })), outside: { tx: db, sql }, close };
}

function sequelize(options) {
  const db = new (require('sequelize').Sequelize)({ ...options, logging: false });
  return {
    transaction: (body) => db.transaction((transaction) => body({ sequelize: db, transaction })),
    outside: { sequelize: db, transaction: undefined },
    close: () => db.close(),
  };
}

async function typeorm(options, version = 'typeorm') {
  const db = await new (require(version).DataSource)(options).initialize();
  return {
    transaction: (body) => db.transaction((manager) => body({ manager })),
    outside: { manager: db.manager },
    close: () => db.destroy(),
  };
}

function prisma(provider, options, adapter) {
  // The guide's option must override this `timeout`. It stands for the default of 5 s, because the bank's freezes are short.
  const transactionOptions = { maxWait: 20_000, timeout: 500 };
  const db = new (require(`./node_modules/.generated/${provider}`).PrismaClient)({ adapter, transactionOptions });
  return {
    transaction: (body) => db.$transaction((tx) => body({ tx }), options),
    outside: { tx: db },
    close: () => db.$disconnect(),
  };
}

function prisma8(pool) {
  const { defineContract, postgres15, postgresDriver } = require('@prisma/orm-postgres/contract-builder');
  const contract = defineContract({ requiredCapabilities: [...postgres15, ...postgresDriver] });
  const db = require('@prisma/orm-postgres/runtime').default({ contract, pg: pool, verifyContractSignature: false });
  // The only rows that the tests read are the bank's accounts.
  const ownQueryOn = (tx) => (text) => {
    const raw = tx.raw.sql(Object.assign([text], { raw: [text] }));
    if (!text.startsWith('SELECT')) return tx.execute(raw.affectedCount().build());
    return tx.query(raw.returnsRow({ id: 'pg/int4@1', balance: 'pg/int4@1' }).build());
  };
  return {
    // Like Prisma 7's `timeout` above, but the guide needs no condition for this one.
    transaction: (body) => db.transaction((tx) => body({ tx, ownQuery: ownQueryOn(tx) }), { timeout: 500 }),
    outside: { tx: db },
    close: () => pool.end(),
  };
}

export const librariesWith = (prismaOptions) => ({
  postgresql: {
    pg(place) {
      const pool = pgPool(place);
      return driver(pool, () => pool.connect());
    },
    postgres(place) {
      const db = postgresJs(place);
      return { transaction: (body) => db.begin((tx) => body({ tx })), outside: { tx: db }, close: () => db.end() };
    },
    'Prisma 7': (place) =>
      prisma('postgresql', prismaOptions, new (require('@prisma/adapter-pg').PrismaPg)(pgOptions(place))),
    'Prisma 8': (place) => prisma8(pgPool(place)),
    Knex: (place) => knex('pg', pgOptions(place)),
    Kysely: (place) => kysely('PostgresDialect', { pool: pgPool(place) }),
    TypeORM: (place) => typeorm({ type: 'postgres', host: place, username: 'postgres', database: 'postgres' }),
    Sequelize: (place) => sequelize({ dialect: 'postgres', host: place, username: 'postgres', database: 'postgres' }),
    'Drizzle with pg': (place) => drizzle('node-postgres', pgPool(place)),
    'Drizzle with postgres': (place) => drizzle('postgres-js', postgresJs(place)),
  },
  mysql: {
    mysql2(place) {
      const pool = require('mysql2/promise').createPool(mysqlOptions(place));
      return driver(pool, () => pool.getConnection());
    },
    'Prisma 7': (place) =>
      prisma('mysql', prismaOptions, new (require('@prisma/adapter-mariadb').PrismaMariaDb)(mysqlOptions(place))),
    Knex: (place) => knex('mysql2', mysqlOptions(place)),
    Kysely: (place) => kysely('MysqlDialect', { pool: require('mysql2').createPool(mysqlOptions(place)) }),
    TypeORM: (place) => typeorm({ type: 'mysql', socketPath: place, username: 'root', database: 'test' }),
    Sequelize: (place) =>
      sequelize({ dialect: 'mysql', dialectOptions: { socketPath: place }, username: 'root', database: 'test' }),
    Drizzle: (place) => drizzle('mysql2', require('mysql2/promise').createPool(mysqlOptions(place))),
  },
  sqlite: {
    'better-sqlite3'(place) {
      const db = betterSqlite(place);
      const transaction = async (body) => db.transaction(() => body({ db }))();
      return { transaction, outside: { db }, close: () => db.close() };
    },
    'Prisma 7': (place) =>
      prisma(
        'sqlite',
        prismaOptions,
        new (require('@prisma/adapter-better-sqlite3').PrismaBetterSqlite3)({ url: `file:${place}` }),
      ),
    'Knex with better-sqlite3': (place) => knex('better-sqlite3', { filename: place }),
    'Knex with sqlite3': (place) => knex('sqlite3', { filename: place }),
    Kysely: (place) => kysely('SqliteDialect', { database: betterSqlite(place) }),
    'TypeORM with better-sqlite3': (place) => typeorm({ type: 'better-sqlite3', database: place }),
    'TypeORM with sqlite3': (place) => typeorm({ type: 'sqlite', database: place }, 'typeorm-0.3'),
    Sequelize: (place) => sequelize({ dialect: 'sqlite', storage: place }),
    Drizzle(place) {
      const db = betterSqlite(place);
      return drizzle('better-sqlite3', db, () => db.close());
    },
  },
});
