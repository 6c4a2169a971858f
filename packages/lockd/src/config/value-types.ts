/** Runtime types of the options of `createNode`. JavaScript callers have no compiler to check them. */

export interface ValueType {
  /** Completes the error message "`option` must be …". */
  readonly expected: string;
  accepts(value: unknown): boolean;
}

export const STRING: ValueType = { expected: 'a string', accepts: isString };

export const STRINGS: ValueType = { expected: 'an array of strings', accepts: (value) => isArrayOf(value, isString) };

/** An optional number. Numeric strings are accepted too, because they may come from an environment variable. */
export const NUMBER: ValueType = {
  expected: 'a number',
  accepts(given) {
    const value = given ?? 0;
    return (typeof value === 'number' || isString(value)) && !Number.isNaN(Number(value));
  },
};

/**
 * Accepted values of a boolean option: those whose truthiness matches their meaning. The string 'false' is rejected.
 */
const BOOLEAN_VALUES: ReadonlySet<unknown> = new Set([undefined, null, true, false, 0, 1, '', '1', 'true']);

/** An optional boolean. */
export const BOOLEAN: ValueType = { expected: 'true or false', accepts: (value) => BOOLEAN_VALUES.has(value) };

export const ADDRESS: ValueType = {
  expected: "an address like { host: '127.0.0.1', port: 7101 }",
  accepts(value) {
    const { host, port } = (value ?? {}) as Readonly<Record<string, unknown>>;
    return isString(host) && typeof port === 'number' && Number.isInteger(port) && port >= 0 && port <= 65_535;
  },
};

export const MEMBERS: ValueType = {
  expected: "a Map of names to peer addresses, like new Map([['n1', '127.0.0.1:7201']])",
  accepts(value) {
    // `instanceof` fails for a Map from another realm, as under Jest.
    const map = value as Partial<ReadonlyMap<unknown, unknown>> | null | undefined;
    const methods = [map?.has, map?.get, map?.keys, map?.[Symbol.iterator]];
    if (!methods.every((method) => typeof method === 'function')) return false;
    return [...(map as ReadonlyMap<unknown, unknown>)].every((entry) => isArrayOf(entry, isString));
  },
};

export const TLS_FILES: ValueType = {
  expected: "an object with paths of PEM files, like { cert: 'n1.pem', key: 'n1.key', ca: 'ca.pem' }",
  accepts(value) {
    const { cert, key, ca } = (value ?? {}) as Readonly<Record<string, unknown>>;
    return isString(cert) && isString(key) && (ca === undefined || isString(ca));
  },
};

export const ORIGINS: ValueType = {
  expected: "an array like ['https://admin.example']",
  accepts: (value) => isArrayOf(value, (origin) => isString(origin) || origin instanceof URL),
};

export function optional(type: ValueType): ValueType {
  return { ...type, accepts: (value) => value === undefined || type.accepts(value) };
}

function isString(value: unknown): value is string {
  return typeof value === 'string';
}

function isArrayOf(value: unknown, isItem: (item: unknown) => boolean): boolean {
  // Spreading makes the holes of a sparse array visible to `every`.
  return Array.isArray(value) && [...(value as unknown[])].every(isItem);
}
