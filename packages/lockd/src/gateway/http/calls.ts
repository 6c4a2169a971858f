/**
 * The endpoints of the HTTP API (docs/openapi.yaml). Each one translates its input into a message of the WebSocket
 * protocol.
 */

import { shortened } from '@lockd/client/portable';
import { type ClientMessage, canonicalKey, canonicalName, LIMITS, nameProblem } from '@lockd/client/protocol';
import { Invalid, keyOf, metadataOf, problemOf } from '../../requests/validation.ts';

/** Input that gets status 400. `field` is undefined if the input as a whole is wrong. */
export class BadInput extends Error {
  readonly field: string | undefined;

  constructor(message: string, field?: string) {
    super(message);
    this.field = field;
  }
}

/** A validator for each input field. It returns the value for the protocol message, or throws `Invalid`. */
const FIELDS = {
  name(value: unknown): string {
    const name = canonicalName(text(value, 'name'));
    const problem = nameProblem(name, 'name');
    if (problem !== undefined) throw new Invalid(problem);
    return name;
  },
  key: (value: unknown) => keyOf(text(value, 'key')),
  leaseMs: (value: unknown) => integer(value, 'leaseMs', LIMITS.minKeyedLeaseMs, LIMITS.maxDurationMs),
  waitMs: (value: unknown) => integer(value, 'waitMs', 0, LIMITS.maxKeyedWaitMs),
  permits: (value: unknown) => integer(value, 'permits', 1, LIMITS.maxPermits),
  mode(value: unknown): 'exclusive' | 'shared' {
    if (value !== 'exclusive' && value !== 'shared') throw new Invalid('mode must be "exclusive" or "shared"');
    return value;
  },
  metadata(value: unknown): Record<string, string> {
    if (!isObject(value)) throw new Invalid('metadata must be an object');
    const metadata = Object.fromEntries(
      Object.entries(value).map(([key, item]) => [canonicalKey(key), canonicalName(text(item, 'a value of metadata'))]),
    );
    metadataOf(metadata);
    return metadata;
  },
};

type Field = keyof typeof FIELDS;
type Values = { [Name in Field]: ReturnType<(typeof FIELDS)[Name]> };

export interface Call {
  /** A POST has its fields in a JSON body, and a GET in the query string. */
  readonly method: 'GET' | 'POST';
  /** Returns the request for the given fields. Throws `BadInput`. */
  message(given: Readonly<Record<string, unknown>>): ClientMessage;
}

/**
 * The message ID of all HTTP requests. One is enough, because each request has its own `Exchange` to receive the
 * answer.
 */
const ID = 1;

export const CALLS: ReadonlyMap<string, Call> = new Map([
  [
    '/v1/acquire',
    call('POST', ['name', 'key', 'leaseMs'], ['waitMs', 'mode', 'permits', 'metadata'], (values) => {
      const { name, key, leaseMs, waitMs = 0, ...options } = values;
      if (options.mode === 'shared' && options.permits !== undefined)
        throw new BadInput('mode must be omitted if permits is given', 'mode');
      return ['keyed-acquire', ID, [name], key, waitMs, leaseMs, options];
    }),
  ],
  [
    '/v1/extend',
    call('POST', ['name', 'key', 'leaseMs'], [], ({ name, key, leaseMs }) => [
      'keyed-extend',
      ID,
      [name],
      key,
      leaseMs,
    ]),
  ],
  ['/v1/release', call('POST', ['name', 'key'], [], ({ name, key }) => ['keyed-release', ID, [name], key])],
  ['/v1/lock', call('GET', ['name'], [], ({ name }) => ['inspect', ID, name])],
]);

/** Declares a call. A field that is `null` counts as absent, because many languages serialize unset fields that way. */
function call<Required extends Field, Optional extends Field>(
  method: Call['method'],
  required: readonly Required[],
  optional: readonly Optional[],
  build: (values: Pick<Values, Required> & Partial<Pick<Values, Optional>>) => ClientMessage,
): Call {
  const known: readonly string[] = [...required, ...optional];
  return {
    method,
    message(given) {
      const values: Partial<Record<Field, unknown>> = {};
      for (const field in given) {
        if (!known.includes(field)) {
          const shown = shortened(field, 64);
          throw new BadInput(`unknown field ${JSON.stringify(shown)}: this call takes ${known.join(', ')}`, shown);
        }
        if (given[field] !== null) values[field as Field] = checked(field as Field, given[field]);
      }
      for (const field of required) if (values[field] === undefined) throw new BadInput(`${field} is required`, field);
      return build(values as Values);
    },
  };
}

function checked(field: Field, value: unknown): unknown {
  try {
    return FIELDS[field](value);
  } catch (error) {
    throw new BadInput(problemOf(error).message, field);
  }
}

function text(value: unknown, what: string): string {
  if (typeof value !== 'string') throw new Invalid(`${what} must be a string`);
  return value;
}

function integer(value: unknown, what: string, min: number, max: number): number {
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value;
  throw new Invalid(
    `${what} must be an integer from ${min} to ${max}${typeof value === 'string' ? ', not a string' : ''}`,
  );
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

// Reject invalid UTF-8. A lenient decoder would turn different lock names into the same one.
const UTF8 = new TextDecoder('utf-8', { fatal: true });

/** Returns the fields of a JSON body. Throws `BadInput`. */
export function fieldsOfBody(body: Uint8Array): Readonly<Record<string, unknown>> {
  let value: unknown;
  try {
    value = JSON.parse(UTF8.decode(body));
  } catch {
    // Do not pass on the parser's message: it quotes the body, which contains the secret key.
    throw new BadInput('the body must be valid JSON in UTF-8');
  }
  if (!isObject(value)) throw new BadInput('the body must be a JSON object');
  return value;
}

/** Returns the fields of a form-encoded query string. Throws `BadInput`. */
export function fieldsOfQuery(query: string): Readonly<Record<string, unknown>> {
  const fields = new Map<string, string>();
  for (const pair of query.split('&').filter((each) => each !== '')) {
    const [field = '', ...rest] = pair.split('=');
    if (fields.has(field)) throw new BadInput(`${field} is given twice`, field);
    try {
      fields.set(field, decodeURIComponent(rest.join('=').replaceAll('+', ' ')));
    } catch {
      throw new BadInput(`${field} must be percent-encoded UTF-8: write % as %25`, field);
    }
  }
  return Object.fromEntries(fields);
}
