/** Runs the code of the fencing guide and reference, as it is written there, with each real library. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { compileFunction } from 'node:vm';
import { type FencedLock, type Query, type SqlFence, StaleToken, sqlFence } from '@lockd/client/fencing';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type Database, openDatabase, rowsOf, SERVERS, type Session } from './databases.ts';
import { recordWarnings } from './warnings.ts';

type Variables = Readonly<Record<string, unknown>>;

interface Library {
  transaction(body: (variables: Variables) => unknown): Promise<unknown>;
  readonly outside: Variables;
  close(): unknown;
}

const execute = promisify(execFile);
const pathOf = (path: string): string => fileURLToPath(new URL(`../../../../${path}`, import.meta.url));
const PAGE = readFileSync(pathOf('docs/guides/fencing.md'), 'utf8');
const SNIPPETS = [...PAGE.matchAll(/```js\n([^]*?)```/g)].map(([, code]) => code as string);
const TEMPLATE = SNIPPETS.find((code) => code.includes('const template'));
const POOL_EXAMPLE = SNIPPETS.find((code) => code.includes('fence.transaction('));
const LINES = [...PAGE.matchAll(/^\| (.+?) \| (.+?) \| `(\(\w+, \w+\) => .+?)` \|$/gm)].map(
  ([, libraries = '', databases = '', code = '']) => ({ libraries: libraries.split(', '), databases, code }),
);

const { LIBRARIES } = (await import(pathOf('examples/databases/libraries/libraries.js'))) as {
  readonly LIBRARIES: Readonly<Record<string, Readonly<Record<string, (place: string) => Library | Promise<Library>>>>>;
};
const DATABASES = [
  { name: 'PostgreSQL', dialect: 'postgresql', documentedAs: 'PostgreSQL' },
  { name: 'MariaDB', dialect: 'mysql', documentedAs: 'MySQL' },
  { name: 'SQLite', dialect: 'sqlite', documentedAs: 'SQLite' },
] as const;

const shortName = (library: string): string => library.replace(/ with .*/, '');

function lineFor(library: string, database: string): string {
  const line = LINES.find((each) => each.libraries.includes(shortName(library)) && covers(each.databases, database));
  if (line === undefined) throw new Error(`docs/guides/fencing.md has no line for ${library} on ${database}`);
  return line.code;
}

function covers(databases: string, database: string): boolean {
  return databases === 'All' || databases.includes(database);
}

function evaluate(code: string, variables: Variables): unknown {
  return compileFunction(code, Object.keys(variables))(...Object.values(variables));
}

/** The native drivers take long to compile. Other tests run the same libraries on servers, and the guard on SQLite. */
const hasSqliteDrivers = process.env['FULL_TESTS'] === '1';
const INSTALL = [pathOf('examples/databases/libraries/install.js'), ...(hasSqliteDrivers ? [] : ['--without-sqlite'])];

beforeAll(() => execute(process.execPath, INSTALL), 900_000);

test('every combination of SQL library and database that docs/guides/fencing.md lists is tested', () => {
  const documented = LINES.flatMap(({ libraries, databases }) =>
    DATABASES.filter(({ documentedAs }) => covers(databases, documentedAs)).flatMap(({ dialect }) =>
      libraries.map((library) => `${library} ${dialect}`),
    ),
  );
  const tested = DATABASES.flatMap(({ dialect }) =>
    Object.keys(LIBRARIES[dialect] ?? {}).map((library) => `${shortName(library)} ${dialect}`),
  );
  expect(new Set([...tested, 'node:sqlite sqlite'])).toEqual(new Set(documented));
});

let tables = 0;

const TESTED = DATABASES.filter(({ name }) => name !== 'SQLite' || hasSqliteDrivers);

describe.for(TESTED)('$name', ({ name, dialect, documentedAs }) => {
  let database: Database;
  let observer: Session;
  const isInstalled = name === 'SQLite' || SERVERS.includes(name);

  describe.runIf(isInstalled)('with a fence table', () => {
    beforeAll(async () => {
      database = await openDatabase(name);
      observer = await database.connect();
      await observer.query('CREATE TABLE writes (fence int, token int)');
    }, 120_000);
    afterAll(async () => {
      await observer.close();
      await database.stop();
    });

    describe.each(Object.entries(LIBRARIES[dialect] ?? {}))('%s', (libraryName, open) => {
      const older: FencedLock = { name: "o'clock? $1", names: ['b', "o'clock? $1"], prefix: 'shop:', token: 7 };
      const newer: FencedLock = { name: 'shop:b', token: 8 };
      const queryOf = (variables: Variables): Query =>
        evaluate(`${TEMPLATE}\nreturn ${lineFor(libraryName, documentedAs)}`, variables) as Query;

      /** Each test has its own fence table, because a warning is emitted only once per table. */
      async function setUp(): Promise<{
        readonly library: Library;
        readonly fence: SqlFence;
        readonly table: string;
        readonly write: (lock: FencedLock, query: Query) => unknown;
        readonly guardAndWrite: (lock: FencedLock) => Promise<unknown>;
        readonly written: () => Promise<unknown[]>;
      }> {
        const id = ++tables;
        const table = `fences_${id}`;
        const fence = sqlFence(dialect, { table });
        await observer.query(fence.createTable);
        const library = await open(database.place);
        onTestFinished(async () => {
          await library.close();
        });
        const returning = dialect === 'sqlite' ? ' RETURNING token' : '';
        const write = ({ token }: FencedLock, query: Query): unknown =>
          query(`INSERT INTO writes VALUES (${id}, ${token})${returning}`, []);
        // The transactions of better-sqlite3 must not return a promise.
        const guardAndWrite = (lock: FencedLock): Promise<unknown> =>
          library.transaction((variables) => {
            const query = queryOf(variables);
            return fence.guard(lock, query)?.then(() => write(lock, query)) ?? write(lock, query);
          });
        const written = async (): Promise<unknown[]> => {
          const rows = await rowsOf(observer.query(`SELECT token FROM writes WHERE fence = ${id} ORDER BY token`));
          return rows.map((row) => row['token']);
        };
        return { library, fence, table, write, guardAndWrite, written };
      }

      test('the documented fence.guard() snippet for each SQL library lets the current holder write, and rejects a former holder', async () => {
        const warnings = recordWarnings();
        const { guardAndWrite, written } = await setUp();
        await guardAndWrite(older);
        await guardAndWrite(newer);
        await guardAndWrite(newer);
        const error = await guardAndWrite(older).catch((reason: unknown) => reason);
        expect(error).toBeInstanceOf(StaleToken);
        expect(error).toMatchObject({ lockName: 'b', token: 7, highest: 8 });
        expect(await written()).toEqual([7, 8, 8]);
        expect(warnings).toEqual([]);
      });

      if (dialect !== 'postgresql') return;

      test('fence.guard() outside a transaction warns once, or rejects with `requireTransaction`', async () => {
        const warnings = recordWarnings();
        const { library, fence, table } = await setUp();
        const strict = sqlFence(dialect, { table, requireTransaction: true });
        await library.transaction(async (variables) => {
          await strict.guard({ name: 'inside', token: 1 }, queryOf(variables));
          await fence.guard(newer, queryOf(library.outside));
          await fence.guard(newer, queryOf(library.outside));
        });
        expect(warnings).toEqual([expect.stringContaining('"shop:b" ran outside a transaction')]);
        await expect(strict.guard(newer, queryOf(library.outside))).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
      });

      test('a former lock holder cannot commit its PostgreSQL transaction even if it does not await fence.guard()', async () => {
        const { library, fence, write, guardAndWrite, written } = await setUp();
        await guardAndWrite(newer);
        let guarded: Promise<unknown> | undefined;
        const transaction = library.transaction(async (variables) => {
          guarded = fence.guard(older, queryOf(variables))?.catch((error: unknown) => error);
          await write(older, queryOf(variables));
        });
        // Prisma resolves: it batches both statements, and reports only the guard's failure.
        await transaction.catch(() => {});
        expect(await guarded).toBeInstanceOf(StaleToken);
        expect(await written()).toEqual([8]);
      });

      test('the current lock holder can commit without awaiting fence.guard(), but gets a warning', async () => {
        const warnings = recordWarnings();
        const { library, fence, write, written } = await setUp();
        await library.transaction(async (variables) => {
          void fence.guard(newer, queryOf(variables));
          await write(newer, queryOf(variables));
        });
        expect(await written()).toEqual([8]);
        expect(warnings).toEqual([expect.stringContaining('was not awaited')]);
      });
    });

    if (dialect !== 'postgresql') return;

    test('the pg example of docs/guides/fencing.md rejects a former lock holder, and returns its connection to the pool', async () => {
      const warnings = recordWarnings();
      const pool = new pg.Pool({ host: database.place, user: 'postgres', max: 1 });
      onTestFinished(() => pool.end());
      await pool.query(`${sqlFence(dialect).createTable} CREATE TABLE seats (id int, taken boolean)`);
      const example = (token: number): unknown => {
        const client = { withLock: (name: string, body: (lock: FencedLock) => unknown) => body({ name, token }) };
        return evaluate(`return (async () => {${POOL_EXAMPLE?.replace(/^import .*/, '')}})()`, {
          client,
          pool,
          sqlFence,
        });
      };
      await example(8);
      await expect(example(7)).rejects.toBeInstanceOf(StaleToken);
      await example(9);
      expect(warnings).toEqual([]);
    });
  });
});

const hasSqlite = Number(process.versions.node.split('.')[0]) >= 24;
const nodeWithSqlite = hasSqlite ? process.execPath : process.env['LOCKD_OTHER_NODE'];

test.skipIf(nodeWithSqlite === undefined)(
  'the documented fence.guard() snippet works with node:sqlite (needs Node.js 24, or LOCKD_OTHER_NODE)',
  async () => {
    const built = createRequire(import.meta.url).resolve('../../dist/fencing/index.js');
    const program = `
      const fence = require(${JSON.stringify(built)}).sqlFence('sqlite')
      const db = new (require('node:sqlite').DatabaseSync)(':memory:')
      db.exec(fence.createTable)
      for (const token of [7, 8, 7]) {
        try {
          console.log(String(fence.guard({ name: 'seat', token }, ${lineFor('node:sqlite', 'SQLite')})))
        } catch (error) {
          console.log(error.code)
        }
      }`;
    const { stdout } = await execute(nodeWithSqlite as string, ['-e', program]);
    expect(stdout).toBe('undefined\nundefined\nLOCKD_STALE_TOKEN\n');
  },
);
