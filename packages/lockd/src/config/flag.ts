/** Where the `lockd` command can find a setting, in order of precedence. `file` is the JSON file of `--config`. */
export const SOURCES = ['flag', 'environment', 'file'] as const;
export type Source = (typeof SOURCES)[number];

/** A setting of the `lockd` command. Its environment variable and its key in the file derive from `name`. */
export interface Flag {
  /** The long name without dashes, such as `data-dir`. */
  readonly name: string;
  /** The flag as the help shows it, such as `-w, --wait <TIME>`. A flag without `<VALUE>` is a boolean switch. */
  readonly syntax: string;
  readonly help: string;
  /** The default, as the help shows it. */
  readonly default?: string;
  /** Where the setting may come from: the command line, the environment or the config file. */
  readonly sources: readonly Source[];
  readonly choices?: readonly string[];
  /** Further spellings on the command line, which the help omits. */
  readonly aliases?: readonly string[];
  /**
   * Whether the flag may be given several times. Its values, or those of an array in the config file, are joined with
   * newlines.
   */
  readonly isRepeatable?: boolean;
  /** Whether the value is a secret, which must not be empty and is never passed to a child process as an argument. */
  readonly isSecret?: boolean;
}

/** Declares a flag. It may come from every source, unless `details.sources` lists fewer. */
export function flag(
  syntax: string,
  help: string,
  details: Partial<Omit<Flag, 'name' | 'syntax' | 'help'>> = {},
): Flag {
  const [, name = ''] = /--([a-z-]+)/.exec(syntax) ?? [];
  return { name, syntax, help, sources: SOURCES, ...details };
}

/** Reads flags by name, from whichever source has them. Every method throws if the value is invalid. */
export interface FlagReader {
  /** Returns the source that the setting comes from, or undefined if it is not set. */
  sourceOf(name: string): Source | undefined;
  /** Returns undefined if the value is missing or empty. */
  text(name: string): string | undefined;
  /** Like `text`, but throws if the value is empty. */
  secret(name: string): string | undefined;
  /** Like `text`, but throws if the value is missing. The error shows `example`. */
  required(name: string, example: string): string;
  integer(name: string): number | undefined;
  /** Returns whole milliseconds, rounded up. `unit` applies to a number without a unit. */
  duration(name: string, unit?: 'seconds' | 'milliseconds'): number | undefined;
  /** Reads a switch. Default false. */
  flag(name: string): boolean;
  /** Splits the value at commas. */
  list(name: string): string[] | undefined;
}
