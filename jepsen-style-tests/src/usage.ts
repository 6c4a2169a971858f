import { type ParseArgsConfig, parseArgs } from 'node:util';

/** Thrown for an invalid command line. The message explains the correct usage. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

export interface Arguments {
  readonly values: Readonly<Record<string, string | boolean | undefined>>;
  readonly words: readonly string[];
}

/** Reads a command line. Throws UsageError if it has an option that is not in `options`. */
export function readArguments(args: readonly string[], options: NonNullable<ParseArgsConfig['options']>): Arguments {
  try {
    const { values, positionals } = parseArgs({
      args: args.filter((argument) => argument !== '--'),
      allowPositionals: true,
      options,
    });
    return { values: values as Arguments['values'], words: positionals };
  } catch (error) {
    // Drop the advice about options that begin with a dash, which Node.js appends to its message.
    throw new UsageError((error as Error).message.replace(/\. To specify a positional.*/s, ''));
  }
}

/**
 * Parses the integer value of an option, or returns `fallback` if it is missing. Throws UsageError unless it is from
 * `low` to `high`.
 */
export function wholeNumber(
  name: string,
  text: string | boolean | undefined,
  fallback: number,
  low: number,
  high: number,
): number {
  if (text === undefined) return fallback;
  const value = /^\d+$/.test(String(text)) ? Number(text) : Number.NaN;
  if (!(value >= low && value <= high)) throw new UsageError(`${name} is a whole number from ${low} to ${high}`);
  return value;
}
