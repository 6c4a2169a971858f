import { meantName, readTextFile } from '@lockd/client/node';
import { durationHint, durationMs, fileFailure, parseSettings, settingIn, variableName } from '@lockd/client/portable';
import type { TokenSettings } from '../../config/config.ts';
import { type Flag, type FlagReader, SOURCES, type Source } from '../../config/flag.ts';
import { DEFAULTS, NODE_SETTINGS } from '../../config/settings.ts';
import { CommandFailure, EXIT } from './exit-codes.ts';

/** Where `lockd cluster` listens by default. */
export const DEFAULT_ENDPOINTS: readonly string[] = [0, 1, 2].map(
  (offset) => `ws://127.0.0.1:${DEFAULTS.clientPort + offset}`,
);

/** Examples of the times that `periodOf` accepts. */
export const TIME_FORMS = "03:10, '2026-01-31 03:10:05', 2026-01-31T03:10Z, or '20m ago'";

/** The defaults of `--limit`, by command. */
export const DEFAULT_ROWS = { top: 10, history: 20, sessions: 50 } as const;

/** The formats that `--output` accepts. */
export const OUTPUTS = ['text', 'json'] as const;

/**
 * Reads settings from the flags, the `LOCKD_…` environment variables and the file of --config, in this order of
 * precedence.
 */
export class Settings implements FlagReader {
  /** Whether `--output json` is set. */
  readonly isJson: boolean;
  readonly misspelt: readonly MisspeltVariable[];
  /** The whole command line, for messages that suggest another. */
  readonly words: readonly string[];
  readonly #declared: readonly Flag[];
  readonly #flags: Readonly<Record<string, unknown>>;
  readonly #environment: NodeJS.ProcessEnv;
  readonly #file: Readonly<Record<string, unknown>>;

  /**
   * `flags` has the values from the command line, by long name without dashes. `known` lists the keys that the config
   * file may contain, and undefined allows all. `declared` lists this command's flags, with the sources that each may
   * come from.
   */
  constructor(
    flags: Readonly<Record<string, unknown>>,
    environment: NodeJS.ProcessEnv,
    known?: ReadonlySet<string>,
    declared: readonly Flag[] = [],
    words: readonly string[] = [],
  ) {
    this.words = words;
    this.#declared = declared;
    this.#flags = flags;
    this.#environment = environment;
    const path = flags['config'] ?? environment['LOCKD_CONFIG'];
    this.#file = typeof path === 'string' && path !== '' ? readConfigFile(path, known) : {};
    this.misspelt = misspeltVariables(
      environment,
      declared.filter(({ sources }) => sources.includes('environment')).map(({ name }) => name),
    );
    this.isJson = this.oneOf('output', OUTPUTS) === 'json';
  }

  /** Returns the source that the setting comes from, or undefined if it is not set. */
  sourceOf(name: string): Source | undefined {
    const permitted = this.#declared.find((flag) => flag.name === name)?.sources ?? SOURCES;
    return SOURCES.find((source) => permitted.includes(source) && this.#valueIn(source, name) !== undefined);
  }

  /** Whether this command has the flag. */
  declares(name: string): boolean {
    return this.#declared.some((flag) => flag.name === name);
  }

  /**
   * Returns the rank of a setting's source, to choose between mutually exclusive settings. A flag ranks highest, and an
   * unset setting is 0.
   */
  precedence(name: string): number {
    const source = this.sourceOf(name);
    return source === undefined ? 0 : SOURCES.length - SOURCES.indexOf(source);
  }

  #valueIn(source: Source, name: string): unknown {
    if (source === 'environment') return settingIn(this.#environment, name);
    return source === 'flag' ? this.#flags[name] : this.#file[name];
  }

  #given(name: string): unknown {
    const source = this.sourceOf(name);
    return source === undefined ? undefined : this.#valueIn(source, name);
  }

  text(name: string): string | undefined {
    const given = this.#given(name);
    if (given === undefined || given === '') return undefined;
    if (typeof given === 'string') return given;
    if (typeof given === 'number' || typeof given === 'boolean') return String(given);
    if (Array.isArray(given) && given.every((part) => typeof part === 'string'))
      return given.join(this.#declared.some((flag) => flag.name === name && flag.isRepeatable === true) ? '\n' : ',');
    throw usage(`${name}: expected a string, a number, a boolean or an array of strings`);
  }

  /**
   * Like `text`, but throws if the value is empty. An empty environment variable would otherwise disable
   * authentication.
   */
  secret(name: string): string | undefined {
    if (this.#given(name) === '')
      throw usage(`--${name} (or ${variableName(name)}) is empty: set a value, or remove the setting`);
    return this.text(name);
  }

  /** Throws if one of these flags is empty on the command line, which usually comes from an unset shell variable. */
  refuseEmpty(...names: readonly string[]): void {
    for (const name of names)
      if (this.sourceOf(name) === 'flag' && (this.text(name) ?? '').trim() === '')
        throw usage(`--${name} is empty: give a value, or remove the flag`);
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
    if (!/^\d{1,15}$/.test(value)) throw usage(`--${name} ${value}: expected a whole number`);
    return Number(value);
  }

  duration(name: string, unit: 'seconds' | 'milliseconds' = 'seconds'): number | undefined {
    const text = this.text(name);
    if (text === undefined) return undefined;
    const ms = durationMs(text, unit === 'seconds' ? 1000 : 1);
    if (ms === undefined)
      throw usage(`--${name} ${text}: expected ${unit}, or a duration with units (${durationHint(text)})`);
    return ms;
  }

  flag(name: string): boolean {
    const value = this.text(name)?.trim().toLowerCase();
    if (value === undefined || value === 'false' || value === '0') return false;
    if (value === 'true' || value === '1') return true;
    throw usage(`${name}: expected true or false, not ${value}`);
  }

  oneOf<Choice extends string>(name: string, choices: readonly Choice[]): Choice | undefined {
    const value = this.text(name);
    if (value === undefined) return undefined;
    const choice = choices.find((candidate) => candidate === value.trim().toLowerCase());
    if (choice === undefined) throw usage(`--${name} ${value}: expected ${choices.join(' or ')}`);
    return choice;
  }

  /** Returns the values of a repeatable flag, unchanged. */
  all(name: string): readonly string[] {
    return [this.#given(name) ?? []].flat().map(String);
  }

  list(name: string): string[] | undefined {
    return this.text(name)
      ?.split(',')
      .map((part) => part.trim())
      .filter((part) => part !== '');
  }
}

/** Returns the auth tokens that a node accepts. Throws if one is empty. */
export function tokenSettings(settings: Settings): TokenSettings {
  const { clientToken, clientTokens, clientTokenFiles } = NODE_SETTINGS;
  return {
    clientToken: clientToken.read(settings),
    clientTokens: clientTokens.read(settings),
    clientTokenFiles: clientTokenFiles.read(settings),
  };
}

export function usage(message: string): CommandFailure {
  return new CommandFailure(message, EXIT.usage);
}

function readConfigFile(path: string, known: ReadonlySet<string> | undefined): Readonly<Record<string, unknown>> {
  try {
    return parseSettings(readTextFile(path), known);
  } catch (error) {
    throw usage(`--config ${fileFailure(path, error)}`);
  }
}

interface MisspeltVariable {
  readonly variable: string;
  /** The variable that is probably meant. */
  readonly meant: string;
}

/**
 * Finds environment variables that differ from those of `settings` only in case, underscores or a suffix such as `S`,
 * `MS` or `FILE`. Other `LOCKD_` variables may be the user's own, or come from Kubernetes.
 */
export function misspeltVariables(environment: NodeJS.ProcessEnv, settings: readonly string[]): MisspeltVariable[] {
  // Longest first: LOCKD_CLIENT_TOKEN_FILES is meant as LOCKD_CLIENT_TOKEN_FILE, not LOCKD_CLIENT_TOKEN.
  const known = settings.map(variableName).toSorted((one, other) => other.length - one.length);
  return Object.keys(environment).flatMap((variable) => {
    if (!/^lockd/i.test(variable) || known.includes(variable)) return [];
    const meant = meantName(variable.replace(/[^a-z]/gi, ''), known, addsSuffix, hasSameStem);
    // Do not report a misspelling if the correctly spelled variable is set too. The similar variable then probably has
    // another purpose.
    return meant === undefined || environment[meant] !== undefined ? [] : [{ variable, meant }];
  });
}

const stemOf = (name: string): string => name.replace(/(?:file|path|list|ms)?s?$/, '');
const hasSameStem = (typed: string, known: string): boolean => stemOf(typed) === stemOf(known);
const addsSuffix = (typed: string, known: string): boolean => hasSameStem(typed, known) && typed.startsWith(known);
