import { originalName } from '@lockd/client/protocol';

/** A reviver for `JSON.parse` that converts the strings and keys of an answer from their wire form. */
export function originalTexts(_key: string, value: unknown): unknown {
  if (typeof value === 'string') return originalName(value);
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [originalName(key), item]));
}
