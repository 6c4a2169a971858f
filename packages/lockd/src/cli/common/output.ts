/** Output of the commands. All of it is escaped, because names, addresses and reasons are untrusted. */
import { abridged } from '@lockd/client/node';
import { printable, printableJson } from '@lockd/client/portable';

export const MAX_COLUMN_WIDTH = 100;

/** Writes each string as one line to stdout. */
export function print(...lines: readonly string[]): void {
  for (const line of lines) process.stdout.write(`${printable(line)}\n`);
}

/** Writes `value` as one line of JSON to stdout, for programs. */
export function printJson(value: unknown): void {
  process.stdout.write(`${printableJson(value)}\n`);
}

/** Writes one line to stderr: an error, a warning or progress. */
export function printError(line: string): void {
  process.stderr.write(`${printable(abridged(line))}\n`);
}

/**
 * Returns one line per row, with aligned columns. The first row is the header. A cell wider than `MAX_COLUMN_WIDTH`
 * shifts only its own row.
 */
export function table(rows: readonly (readonly (string | number)[])[]): readonly string[] {
  const shown = rows.map((row) => row.map((cell) => printable(String(cell))));
  const widthOf = (cell = ''): number => (cell.length > MAX_COLUMN_WIDTH ? 0 : cell.length);
  const widths = (shown[0] ?? []).map((_, column) => Math.max(...shown.map((row) => widthOf(row[column]))));
  return shown.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd(),
  );
}
