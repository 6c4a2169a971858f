/**
 * Copies the arguments of a call to mysql2, because the statement is sent later, and the caller may change them by then.
 * The driver still formats the copies: only it knows the pool's options and the SQL mode at the time of sending.
 */
/* oxlint-disable no-restricted-globals -- dates are copied here, and no clock is read */

/** The connection's `escape`. */
type Escape = (value: unknown) => string;
type Fields = Record<PropertyKey, unknown>;

/** An entity can lead to every object of the process. mysql2 formats at most three levels of such objects. */
const MAX_NESTED_INSTANCES = 4;
const CONVERSIONS = ['toSqlString', 'toJSON', 'toString', 'valueOf', Symbol.toPrimitive] as const;
const DATE_GETTERS = Object.getOwnPropertyNames(Date.prototype).filter((name) => name.startsWith('get'));
/** These cannot change, and a copy would lack their content. */
const IMMUTABLE_TAG = /^\[object (?:String\]|Number\]|Boolean\]|BigInt\]|Temporal\.)/;
const { isRawJSON } = JSON as { readonly isRawJSON?: (value: unknown) => boolean };

/** Returns the arguments for `query`, `execute` or `prepare` of a connection. */
export function copyCall([query, values, ...others]: readonly unknown[], escape: Escape): unknown[] {
  if (typeof query !== 'object' || query === null) return [query, copyValues(values, escape, query), ...others];
  // In an SQL builder, these are getters.
  const { sql, values: own, attributes } = query as Fields;
  const options = { ...query, sql, values: copyValues(own, escape, sql), attributes: copyValues(attributes, escape) };
  return [options, copyValues(values, escape, sql), ...others];
}

/** `sql` has the named placeholders, if `values` can have any. */
export function copyValues(values: unknown, escape: Escape, sql?: unknown): unknown {
  const names = typeof sql === 'string' && !Array.isArray(values) ? sql.match(/(?<=:)\w+/g) : null;
  return new Copier(escape).copy(values, 0, names ?? undefined);
}

class Copier {
  readonly #escape: Escape;
  readonly #copies = new Map<object, object>();

  constructor(escape: Escape) {
    this.#escape = escape;
  }

  /** `depth` counts the instances around `value`. `names` are properties to read now, even if they are inherited. */
  copy(value: unknown, depth: number, names?: readonly string[]): unknown {
    if (typeof value !== 'object' || value === null) return value;
    if (Object.getPrototypeOf(value) === Date.prototype) return new Date((value as Date).getTime());
    const known = this.#copies.get(value);
    if (known !== undefined) return known;
    if (Array.isArray(value) || value instanceof Set || value instanceof Map) return this.#collection(value, depth);
    if (ArrayBuffer.isView(value)) return copyView(value);
    const tag = Object.prototype.toString.call(value);
    if (tag === '[object Date]') return this.#specialDate(value as Date, depth);
    if (tag.endsWith('ArrayBuffer]')) return (value as ArrayBuffer).slice(0);
    if (IMMUTABLE_TAG.test(tag) || isRawJSON?.(value) === true) return value;
    if (names === undefined && isPlain(value)) {
      const fields: Fields = { ...value };
      this.#copies.set(value, fields);
      return this.#fill(fields, depth);
    }
    return depth < MAX_NESTED_INSTANCES ? this.#instance(value, depth + 1, names ?? []) : value;
  }

  #collection(value: unknown[] | Set<unknown> | Map<unknown, unknown>, depth: number): object {
    const copy = Array.isArray(value) ? ([] as unknown[]) : value instanceof Set ? new Set() : new Map();
    this.#copies.set(value, copy);
    if (Array.isArray(copy)) for (const item of value) copy.push(this.copy(item, depth));
    else if (copy instanceof Set) for (const item of value) copy.add(this.copy(item, depth));
    else for (const [key, item] of value as Map<unknown, unknown>) copy.set(key, this.copy(item, depth));
    const isSpecial = value.constructor !== copy.constructor || 'toJSON' in value;
    if (isSpecial && depth < MAX_NESTED_INSTANCES) this.#keepResults(copy, value, CONVERSIONS, depth + 1);
    return copy;
  }

  /** A subclass can have its own time zone. */
  #specialDate(value: Date, depth: number): Date {
    const copy = new Date(value.getTime());
    this.#keepResults(copy, value, [...CONVERSIONS, ...DATE_GETTERS], depth + 1);
    return copy;
  }

  /** Private state cannot be copied. So the inherited members, which a `queryFormat` may use, run on the original. */
  #instance(value: object, depth: number, names: readonly string[]): object {
    const prototype = Object.getPrototypeOf(value) as object | null;
    const fields = Object.setPrototypeOf({ ...value }, prototype) as Fields;
    const named = new Map<PropertyKey, unknown>();
    const get = (_: object, key: PropertyKey): unknown => {
      if (named.has(key)) return named.get(key);
      if (Object.hasOwn(fields, key) || key in Object.prototype || !(key in fields)) return fields[key];
      const member = (value as Fields)[key];
      return typeof member === 'function' ? member.bind(value) : member;
    };
    const copy = new Proxy(fields, { get });
    this.#copies.set(value, copy);
    this.#fill(fields, depth);
    this.#keepResults(fields, value, CONVERSIONS, depth);
    for (const name of names)
      if (!Object.hasOwn(fields, name)) named.set(name, this.copy((value as Fields)[name], depth));
    return copy;
  }

  #fill(fields: Fields, depth: number): Fields {
    for (const key of Object.keys(fields)) fields[key] = this.copy(fields[key], depth);
    return fields;
  }

  /** Calls these methods of `value` now, and gives `copy` methods with the same outcomes. */
  #keepResults(copy: object, value: object, keys: readonly PropertyKey[], depth: number): void {
    for (const key of keys) {
      const method = (value as Fields)[key];
      if (typeof method !== 'function') continue;
      let kept: () => unknown;
      try {
        // The driver passes the SQL mode to `toSqlString`.
        const result: unknown =
          key === 'toSqlString'
            ? this.#escape({ toSqlString: method.bind(value) })
            : this.copy(key === Symbol.toPrimitive ? method.call(value, 'string') : method.call(value), depth);
        kept = () => result;
      } catch (error) {
        // The driver may not need this conversion.
        kept = () => {
          throw error;
        };
      }
      Object.defineProperty(copy, key, { value: kept });
    }
  }
}

function isPlain(value: object): boolean {
  return Object.getPrototypeOf(value) === Object.prototype && !CONVERSIONS.some((key) => Object.hasOwn(value, key));
}

function copyView(view: ArrayBufferView): ArrayBufferView {
  // The `slice` of a Buffer shares its bytes. This one copies any typed array, and keeps its class.
  if ('length' in view) return Uint8Array.prototype.slice.call(view);
  return new DataView(view.buffer.slice(view.byteOffset, view.byteOffset + view.byteLength));
}
