import { metadataWords, printable } from '@lockd/client/portable';
import { type Identity, type Owner, withoutMarks } from '@lockd/client/protocol';

/**
 * Describes a holder, waiter or session for people, such as
 * `worker.js on web-1 (pid 42, 10.0.0.7, job=mail, session 17…)`. Names come first, because IDs have 16 digits. `more`
 * goes at the end of the parentheses.
 */
export function ownerText(owner: Owner, ...more: readonly string[]): string {
  const [first = '', ...rest] = [...ownerParts(owner), ...more];
  return rest.length === 0 ? first : `${first} (${rest.join(', ')})`;
}

/** Like `ownerWords`, followed by the ID of the session, or of the HTTP or Redis lock. */
export function ownerParts(owner: Owner): readonly string[] {
  return [...ownerWords(owner), `${owner.isKeyed === true ? 'keyed lock' : 'session'} ${owner.session}`];
}

/** Describes a holder or waiter as a list of phrases: its process (program, host and so on), then its metadata. */
export function ownerWords({ metadata, identity = {} }: Owner): readonly string[] {
  // Omit the metadata `host` and `pid` if they repeat the identity, as they do for `lockd run` and many applications.
  const own = Object.entries(withoutMarks(metadata)).filter(
    ([key, value]) =>
      !((key === 'host' && value === identity.host) || (key === 'pid' && value === identity.pid?.toString())),
  );
  return [...identityWords(identity), ...metadataWords(Object.fromEntries(own))];
}

/** Returns `PROGRAM on HOST`, `pid PID`, the address and `credential NAME`, omitting those that are unknown. */
export function identityWords({ program, host, pid, address, credential }: Identity): readonly string[] {
  const word = (text: string | undefined): string[] => (text === undefined ? [] : [printable(text, 'word')]);
  const process = [...word(program), ...word(host)].join(' on ');
  return [
    ...(process === '' ? [] : [process]),
    ...(pid === undefined ? [] : [`pid ${pid}`]),
    ...word(address),
    ...word(credential).map((name) => `credential ${name}`),
  ];
}
