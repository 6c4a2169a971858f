/** Each value changes right after its call. It must arrive as it does if the bare driver gets it unchanged. */
import { sqlFence } from '@lockd/client/fencing';
import mysql from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type Database, openDatabase, SERVERS } from './databases.ts';

/** Returns a value, and a function that changes it. */
type Changing = () => readonly [value: unknown, change: () => unknown];
type Send = (db: mysql.PoolConnection, value: never) => Promise<unknown>;

const changing =
  <Value>(create: () => Value, change: (value: Value) => unknown): Changing =>
  () => {
    const value = create();
    return [value, () => change(value)];
  };

class Secret {
  #text = "it's";

  get text(): string {
    return this.#text;
  }

  shout(): string {
    return this.#text.toUpperCase();
  }

  change(): void {
    this.#text = 'changed';
  }
}

class Printed extends Secret {
  override toString(): string {
    return this.text;
  }
}

class Primitive extends Secret {
  [Symbol.toPrimitive](): string {
    return this.text;
  }
}

class Serialized extends Secret {
  toJSON(): object {
    return { text: this.text };
  }
}

class Unserializable extends Printed {
  toJSON(): never {
    throw new Error('no JSON');
  }
}

class Fragment extends Secret {
  toSqlString(mode?: { readonly noBackslashEscapes?: boolean }): string {
    return `upper('${this.text.replace("'", mode?.noBackslashEscapes === true ? "''" : "\\'")}')`;
  }
}

class Entity {
  readonly next: unknown;

  constructor(next: unknown) {
    this.next = next;
  }
}

class ZonedDate extends Date {
  readonly #hours = 5;

  override getHours(): number {
    return this.getUTCHours() + this.#hours;
  }
}

class Tags extends Array<string> {
  toJSON(): string {
    return this.join('+');
  }
}

const secret = (create: () => Secret): Changing => changing(create, (value) => value.change());
const inside =
  (wrap: (value: unknown) => unknown, inner: Changing): Changing =>
  () => {
    const [value, change] = inner();
    return [wrap(value), change];
  };
const date = changing(
  () => new Date(1e12),
  (value) => value.setTime(0),
);

const VALUES: Readonly<Record<string, Changing>> = {
  'a date': date,
  'a date with its own time zone': changing(
    () => new ZonedDate(1e12),
    (value) => value.setTime(0),
  ),
  'a buffer': changing(
    () => Buffer.from('ab'),
    (value) => value.fill(0),
  ),
  'a typed array': changing(
    () => new Uint16Array([1, 2]),
    (value) => value.fill(0),
  ),
  'a view': changing(
    () => new DataView(new Uint8Array([1, 2, 3]).buffer, 1, 1),
    (value) => value.setUint8(0, 0),
  ),
  'an ArrayBuffer': changing(
    () => new Uint8Array([65]).buffer,
    (value) => new Uint8Array(value).fill(0),
  ),
  'a set': changing(
    () => new Set([1]),
    (value) => value.add(2),
  ),
  'a map': changing(
    () => new Map([['@a', 1]]),
    (value) => value.set('@a', 2),
  ),
  'a subclass of Array': changing(
    () => Tags.from(['a', 'b']),
    (value) => value.pop(),
  ),
  'a URL': changing(
    () => new URL('http://localhost/a'),
    (value) => (value.pathname = '/b'),
  ),
  'a boxed string': inside((value) => [Object('a'), value], date),
  'deep data': inside((value) => ({ a: [{ b: [{ c: [{ d: { e: { f: value } } }] }] }] }), date),
  'an object without a prototype': inside((value) => Object.assign(Object.create(null), { value }), date),
  'nested instances': inside((value) => [new Entity(new Entity(new Entity(value)))], date),
  'a cycle': inside((value) => ((own: object) => Object.assign(own, { own }))({ value }), date),
  'a typed parameter': inside((value) => mysql.TypedParameter.DATETIME(value as Date), date),
  'mysql.raw()': inside((value) => [mysql.raw('1 + 1'), value], date),
  'a closure': () => {
    let text = 'a';
    return [{ toString: () => text, toJSON: () => text }, () => (text = 'b')];
  },
  'an instance with toString': secret(() => new Printed()),
  'an instance with Symbol.toPrimitive': secret(() => new Primitive()),
  'an instance with toJSON': secret(() => new Serialized()),
  'an instance whose toJSON throws': secret(() => new Unserializable()),
  'an instance with toSqlString': secret(() => new Fragment()),
  'an instance with a getter': secret(() => new Secret()),
};

const SELECT = 'SELECT hex(concat(?)) AS value';
const NAMED = { sql: 'SELECT hex(concat(:text)) AS value', namedPlaceholders: true };
const rowsOf = async (sent: Promise<[unknown, unknown]>): Promise<unknown> => (await sent)[0];

describe.each(SERVERS.filter((name) => name !== 'PostgreSQL'))('in %s', { tags: 'thorough' }, (name) => {
  const fence = sqlFence('mysql');
  const lock = { name: 'import', token: 1 };
  let database: Database;
  beforeAll(async () => void (database = await openDatabase(name)));
  afterAll(() => database.stop());

  async function openPool(options: mysql.PoolOptions = {}): Promise<mysql.Pool> {
    const place = { socketPath: database.place, user: 'root', database: 'test' };
    const pool = mysql.createPool({ ...place, connectionLimit: 1, ...options });
    onTestFinished(() => pool.end());
    await pool.query(fence.createTable);
    return pool;
  }

  /** Each side has its own connection, because MySQL remembers the types of a prepared statement's values. */
  async function compare(mode: string, prepare: (db: mysql.PoolConnection) => Promise<Send>): Promise<unknown[]> {
    async function outcomes(db: mysql.PoolConnection, changes: boolean): Promise<unknown[]> {
      await db.query(`SET sql_mode = '${mode}'`);
      const send = await prepare(db);
      const all = [];
      for (const [title, create] of Object.entries(VALUES)) {
        const [value, change] = create();
        const sent = send(db, value as never).catch(String);
        if (changes) change();
        all.push([title, await sent]);
      }
      return all;
    }
    const bare = await (await openPool()).getConnection();
    const expected = await outcomes(bare, false).finally(() => bare.release());
    // Equal errors alone would show nothing.
    expect(expected).toContainEqual([expect.any(String), [{ value: expect.any(String) }]]);
    return [await fence.transaction(await openPool(), lock, (db) => outcomes(db, true)), expected];
  }

  test.each<[string, Send]>([
    ['query', (db, value) => rowsOf(db.query(SELECT, [value]))],
    ['query, without an array', (db, value) => rowsOf(db.query(SELECT, value))],
    ['query, in its options', (db, value) => rowsOf(db.query({ sql: SELECT, values: [value] }))],
    ['query, by name', (db, value) => rowsOf(db.query(NAMED, { text: value }))],
    ['query, as the source of names', (db, value) => rowsOf(db.query(NAMED, value))],
    ['execute', (db, value) => rowsOf(db.execute(SELECT, [value]))],
    ['execute, as the source of names', (db, value) => rowsOf(db.execute(NAMED, value))],
  ])('a value for %s is that of the call', async (_, send) => {
    for (const mode of ['', 'NO_BACKSLASH_ESCAPES']) {
      const [actual, expected] = await compare(mode, async () => send);
      expect(actual).toEqual(expected);
    }
  });

  test('a value for a prepared statement is that of the call', async () => {
    const [actual, expected] = await compare('', async (db) => {
      const statement = await db.prepare(SELECT);
      return (_, value) => rowsOf(statement.execute([value]));
    });
    expect(actual).toEqual(expected);
  });

  test('an SQL builder that changes after the call sends its earlier text and values', async () => {
    class Builder {
      readonly values = [1];

      get sql(): string {
        return `SELECT ${this.values.map(() => '?').join(' + ')} AS sum`;
      }
    }
    const rows = await fence.transaction(await openPool(), lock, (db) => {
      const builder = new Builder();
      const sent = db.query(builder);
      builder.values.push(2);
      return rowsOf(sent);
    });
    expect(rows).toEqual([{ sum: 1 }]);
  });

  test('a `queryFormat` runs once, and can use the methods of an instance', async () => {
    const pool = await openPool({
      queryFormat: (sql: string, values: unknown[]) =>
        mysql.format(sql, values.map((value) => (value instanceof Secret ? `${value.shout()} ?` : value)) as string[]),
    });
    const rows = await fence.transaction(pool, lock, (db) => rowsOf(db.query('SELECT ? AS text', [new Secret()])));
    expect(rows).toEqual([{ text: "IT'S ?" }]);
  });
});
