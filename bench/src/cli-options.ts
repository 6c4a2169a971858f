import { InvalidArgumentError } from 'commander';

/** Parses a number above 0. Like all option parsers in this file, it throws commander's InvalidArgumentError. */

export function positiveNumber(text: string): number {
  const value = Number(text);
  if (!(value > 0) || !Number.isFinite(value)) throw new InvalidArgumentError('a number above 0 is expected.');
  return value;
}

/** Parses a whole number that may be 0. Options use 0 to skip a part of a benchmark. */
export function count(text: string): number {
  const value = text.trim() === '' ? Number.NaN : Number(text);
  if (!Number.isSafeInteger(value) || value < 0) throw new InvalidArgumentError('a whole number is expected.');
  return value;
}

/** Parses a whole number above 0. */
export function wholeNumber(text: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 1) throw new InvalidArgumentError('a whole number above 0 is expected.');
  return value;
}

export function wholeNumbers(text: string): readonly number[] {
  const values = text.split(',').map(Number);
  if (values.some((value) => !Number.isSafeInteger(value) || value < 1))
    throw new InvalidArgumentError('whole numbers above 0 with commas between them are expected.');
  return values;
}

export function counts(text: string): readonly number[] {
  return text.split(',').map(count);
}

export function names(text: string): readonly string[] {
  return text.split(',').map((name) => name.trim().toLowerCase());
}
