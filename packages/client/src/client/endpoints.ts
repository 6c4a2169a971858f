/** Parses the `endpoints` of `connect`, and resolves those that come from DNS or from a function. */
import { addressesOf } from '#node-only';
import type { EndpointsFunction } from '../api/options/connect-options.ts';
import { invalid } from '../errors/errors.ts';
import { readEndpoints } from '../settings/client-urls.ts';
import { expandEndpoints, isDnsEndpoint, withoutSecrets } from '../settings/endpoints.ts';

/** Returns its argument. Pass the function to `endpoints` directly instead. */
export function endpointsFrom(resolve: EndpointsFunction): readonly string[] {
  return resolve as unknown as readonly string[];
}

export interface EndpointRules {
  /** The URL scheme for addresses that are given without one. Undefined if the transport's addresses are not URLs. */
  readonly scheme: 'ws' | 'wss' | undefined;
  readonly hasSecret: boolean;
}

export interface ParsedEndpoints {
  /** The addresses that need no resolution. */
  readonly endpoints: readonly string[];
  /** Resolves to all current addresses, at least one. Undefined if they never change. */
  readonly resolveEndpoints: (() => Promise<readonly string[]>) | undefined;
  /** The endpoints as error messages show them. */
  readonly endpointsText: string;
}

const MAX_ENDPOINTS = 64;
const MISSING = "connect needs `endpoints`, like ['ws://127.0.0.1:7101'], or LOCKD_ENDPOINTS in the environment";

/** Parses the `endpoints` option of `connect`. Throws LOCKD_INVALID if it is malformed. */
export function parseEndpoints(given: unknown, rules: EndpointRules): ParsedEndpoints {
  const expand = async (list: readonly string[]): Promise<readonly string[]> =>
    (rules.scheme === undefined ? list : await expandEndpoints(list, rules.scheme, addressesOf)).slice(
      0,
      MAX_ENDPOINTS,
    );
  if (typeof given === 'function') {
    const resolveEndpoints = async (): Promise<readonly string[]> => {
      const list = parseList(await (given as EndpointsFunction)(), rules);
      if (list.length === 0) throw new Error('the function returned no addresses');
      return expand(list);
    };
    return { endpoints: [], resolveEndpoints, endpointsText: 'the addresses that `endpoints` returns' };
  }
  const list = parseList(given, rules);
  if (list.length === 0) throw invalid(MISSING);
  if (list.length > MAX_ENDPOINTS) throw invalid(`connect takes at most ${MAX_ENDPOINTS} endpoints`);
  const endpoints = rules.scheme === undefined ? list : list.filter((endpoint) => !isDnsEndpoint(endpoint));
  return {
    endpoints,
    resolveEndpoints: endpoints.length === list.length ? undefined : () => expand(list),
    endpointsText: list.map(withoutSecrets).join(', '),
  };
}

function parseList(given: unknown, { scheme, hasSecret }: EndpointRules): readonly string[] {
  const list: readonly unknown[] = typeof given === 'string' ? [given] : isIterable(given) ? [...given] : [];
  if (!list.every((endpoint) => typeof endpoint === 'string')) throw invalid('an endpoint must be a string');
  if (scheme === undefined) return list;
  const { urls, problem } = readEndpoints(typeof given === 'string' ? given : list, scheme);
  if (problem !== undefined) throw invalid(`\`endpoints\`: ${problem}`);
  const plain = hasSecret ? urls.find((url) => url.startsWith('ws://')) : undefined;
  if (plain !== undefined)
    throw invalid(`\`secret\` needs TLS, but ${withoutSecrets(plain)} has none: use wss://, or HOST:PORT`);
  return urls;
}

function isIterable(value: unknown): value is Iterable<unknown> {
  return typeof value === 'object' && value !== null && Symbol.iterator in value;
}
