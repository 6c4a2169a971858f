/** Converts between an `Identity` and the form that commands and sessions have: key, value, key, value. */
import { escapeLoneSurrogates, type Identity } from '@lockd/client/protocol';

/** The cluster level that introduced identities. */
export const IDENTITY_LEVEL = 3;

const KEYS = ['program', 'host', 'pid', 'address'] as const;

export function flatIdentity(identity: Identity): string[] {
  return KEYS.flatMap((key) => {
    const value = String(identity[key] ?? '');
    return value === '' ? [] : [key, escapeLoneSurrogates(value)];
  });
}

/** Returns undefined for an empty identity. */
export function identityFrom(flat: readonly string[]): Identity | undefined {
  if (flat.length === 0) return undefined;
  const entries = KEYS.flatMap((key) => {
    const value = flat.find((_, position) => position % 2 === 1 && flat[position - 1] === key);
    return value === undefined ? [] : [[key, key === 'pid' ? Number(value) : value]];
  });
  return Object.fromEntries(entries) as Identity;
}
