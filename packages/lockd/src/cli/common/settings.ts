import { readFileSync } from 'node:fs';
import {
  fileFailure,
  parseSettings,
  readEndpoints,
  settingIn,
  variableName,
  webSocketUrl,
} from '@lockd/client/protocol';
import { DEFAULTS, type TokenSettings } from '../../config/config.ts';
import { newPathProblem } from '../../config/new-path.ts';
import { CommandFailure, EXIT } from './exit-codes.ts';
import { type MisspeltVariable, misspeltVariables } from './misspelt-variables.ts';

/** Where `lockd cluster` listens by default. */
export const DEFAULT_ENDPOINTS: readonly string[] = [0, 1, 2].map(
  (offset) => `ws://127.0.0.1:${DEFAULTS.clientPort + offset}`,
);

/** The formats that `--output` accepts. */
export const OUTPUTS = ['text', 'json'] as const;

/** Finds a setting. The flag comes first, then the variable `LOCKD_…`, then the file of --config. */
export class Settings {
  /** Whether the output is for programs. */
  readonly isJson: boolean;
  readonly misspelt: readonly MisspeltVariable[];
  readonly #flags: Readonly<Record<string, unknown>>;
  readonly #environment: NodeJS.ProcessEnv;
  readonly #file: Readonly<Record<string, unknown>>;

  /**
   * `flags` has the names of the command line, without the dashes in front. `known` has the names that a file may
   * contain. If it is undefined, all are allowed. `own` has the names that this command uses.
   */
  constructor(
    flags: Readonly<Record<string, unknown>>,
    environment: NodeJS.ProcessEnv,
    known?: ReadonlySet<string>,
    own: readonly string[] = [],
  ) {
    this.#flags = flags;
    this.#environment = environment;
    const path = flags['config'] ?? environment['LOCKD_CONFIG'];
    this.#file = typeof path === 'string' && path !== '' ? readConfigFile(path, known) : {};
    this.misspelt = misspeltVariables(environment, own);
    this.isJson = this.oneOf('output', OUTPUTS) === 'json';
  }

  /**
   * Tells which of two settings wins if they exclude each other: the one with the larger number. Returns 3 for a flag,
   * 2 for a variable, 1 for the file, and 0 if the setting is not given.
   */
  strength(name: string): number {
    const places = [this.#file[name], this.#environment[variableName(name)], this.#flags[name]];
    return places.findLastIndex((value) => value !== undefined) + 1;
  }

  #given(name: string): unknown {
    return this.#flags[name] ?? settingIn(this.#environment, name) ?? this.#file[name];
  }

  text(name: string): string | undefined {
    const given = this.#given(name);
    if (given === undefined || given === '') return undefined;
    if (typeof given === 'string') return given;
    if (typeof given === 'number' || typeof given === 'boolean') return String(given);
    if (Array.isArray(given) && given.every((part) => typeof part === 'string')) return given.join(',');
    throw usage(`${name}: give a text, a number, true or false, or a list of texts`);
  }

  /** Throws if the setting is empty. A variable that was never filled would otherwise let everybody in. */
  secret(name: string): string | undefined {
    if (this.#given(name) === '')
      throw usage(`--${name} (or ${variableName(name)}) is empty: fill it, or do not give it`);
    return this.text(name);
  }

  required(name: string, example: string): string {
    const value = this.text(name);
    if (value !== undefined) return value;
    throw usage(
      `missing --${name} (or ${variableName(name)}, or "${name}" in the file of --config), for example --${name} ${example}`,
    );
  }

  integer(name: string): number | undefined {
    const value = this.text(name)?.trim();
    if (value === undefined) return undefined;
    if (!/^\d{1,15}$/.test(value)) throw usage(`--${name} ${value}: give a whole number`);
    return Number(value);
  }

  flag(name: string): boolean {
    const value = this.text(name)?.trim().toLowerCase();
    if (value === undefined || value === 'false' || value === '0') return false;
    if (value === 'true' || value === '1') return true;
    throw usage(`${name}: give true or false, not ${value}`);
  }

  oneOf<Choice extends string>(name: string, choices: readonly Choice[]): Choice | undefined {
    const value = this.text(name);
    if (value === undefined) return undefined;
    const choice = choices.find((candidate) => candidate === value.trim().toLowerCase());
    if (choice === undefined) throw usage(`--${name} ${value}: give ${choices.join(' or ')}`);
    return choice;
  }

  list(name: string): string[] | undefined {
    return this.text(name)
      ?.split(',')
      .map((part) => part.trim())
      .filter((part) => part !== '');
  }
}

/**
 * Returns the tokens that a node accepts from clients. Throws if one is empty, because a client without a token would
 * then be let in.
 */
export function tokenSettings(settings: Settings): TokenSettings {
  const second = settings.secret('second-client-token');
  return {
    clientToken: settings.secret('client-token'),
    clientTokens: second === undefined ? undefined : [second],
    clientTokenFiles:
      settings.secret('client-token-file') === undefined ? undefined : settings.list('client-token-file'),
  };
}

/** Returns the endpoints that a command asks, as WebSocket URLs. On the command line, `HOST:PORT` is enough. */
export function endpointsOf(settings: Settings): readonly string[] {
  const given = settings.text('endpoints');
  const isTls = settings.text('tls-ca') !== undefined;
  if (given === undefined)
    return isTls ? DEFAULT_ENDPOINTS.map((endpoint) => endpoint.replace('ws:', 'wss:')) : DEFAULT_ENDPOINTS;
  const { urls, problem, isUsable } = readEndpoints(given, isTls ? 'wss' : 'ws');
  if (!isUsable) throw usage(`--endpoints ${problem ?? 'names nobody: give ws://HOST:PORT,…'}`);
  return urls;
}

/** Returns the WebSocket URL of a client address, for which `HOST:PORT` or a web address is enough. */
export function clientUrl(given: string, scheme: 'ws' | 'wss' = 'ws'): string {
  const address = given.trim();
  return webSocketUrl(address) ?? `${scheme}://${address}`;
}

/** Returns `path`, a data directory. Throws if it is new and would get a name that nobody means. */
export function dataDirectory(path: string): string {
  const problem = newPathProblem(path, 'directory');
  if (problem !== undefined) throw usage(`--data-dir ${problem}`);
  return path;
}

export function usage(message: string): CommandFailure {
  return new CommandFailure(message, EXIT.usage);
}

function readConfigFile(path: string, known: ReadonlySet<string> | undefined): Readonly<Record<string, unknown>> {
  try {
    return parseSettings(readFileSync(path, 'utf8'), known);
  } catch (error) {
    throw usage(`--config ${fileFailure(path, error)}`);
  }
}
