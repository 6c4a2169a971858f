/**
 * Converts names and metadata between their wire form (protocol/names.ts) and the form in which the user wrote them.
 * The two differ for lone surrogates, U+FDD0 and the key `__proto__`.
 */
import {
  type CompletionInfo,
  canonicalKey,
  canonicalName,
  type ForcedBy,
  type HolderInfo,
  type NameInfo,
  originalName,
} from '../protocol/index.ts';

type Metadata = Readonly<Record<string, string>>;

/**
 * Returns the metadata in its escaped wire form. Returns the same object if nothing needs escaping, which is the usual
 * case.
 */
export function canonicalMetadata(metadata: Metadata): Metadata {
  return mapped(metadata, canonicalKey, canonicalName);
}

/** Returns a lock name as the application wrote it: unescaped, and without the client's `prefix`. */
export function ownName(wireName: string, prefix: string): string {
  return originalName(wireName).slice(prefix.length);
}

export function shownHolder(holder: HolderInfo): HolderInfo {
  const { waitsFor } = holder;
  const shown = waitsFor?.map((wait) => ({ ...wait, name: originalName(wait.name) }));
  return withMetadata(shown === undefined ? holder : { ...holder, waitsFor: shown });
}

export function shownInfo(info: NameInfo): NameInfo {
  const { name, holders, waiters, completions, failureRecords, latch, latchWaiters } = info;
  return {
    ...info,
    name: originalName(name),
    holders: holders.map(shownHolder),
    waiters: waiters.map((waiter) =>
      withMetadata(waiter.blockedOn === undefined ? waiter : { ...waiter, blockedOn: originalName(waiter.blockedOn) }),
    ),
    ...(latchWaiters && { latchWaiters: latchWaiters.map((waiter) => withMetadata(waiter)) }),
    ...(completions && { completions: completions.map(shownCompletion) }),
    ...(failureRecords && { failureRecords: failureRecords.map(shownCompletion) }),
    ...(latch && { latch: { ...latch, keys: latch.keys.map(originalName) } }),
  };
}

function shownCompletion(completion: CompletionInfo): CompletionInfo {
  return { ...completion, key: originalName(completion.key) };
}

/**
 * Returns the known fields of a server message's `forcedBy`, unescaped, or undefined if there are none. It checks their
 * types, because the message parser does not.
 */
export function shownForcedBy(value: ForcedBy | undefined): ForcedBy | undefined {
  const entries = (['credential', 'by', 'reason'] as const).flatMap((key) => {
    const text = value?.[key];
    return typeof text === 'string' ? [[key, originalName(text)] as const] : [];
  });
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

function withMetadata<Owner extends { readonly metadata?: Metadata }>(owner: Owner): Owner {
  return owner.metadata === undefined
    ? owner
    : { ...owner, metadata: mapped(owner.metadata, originalName, originalName) };
}

type Mapping = (text: string) => string;

function mapped(metadata: Metadata, ofKey: Mapping, ofValue: Mapping): Metadata {
  const entries = Object.entries(metadata);
  const isSame = entries.every(([key, value]) => ofKey(key) === key && ofValue(value) === value);
  return isSame ? metadata : Object.fromEntries(entries.map(([key, value]) => [ofKey(key), ofValue(value)]));
}
