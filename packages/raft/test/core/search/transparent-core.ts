/**
 * The search must recognize a state that it has visited, and the core keeps its state in private fields. So it runs a
 * copy of the core in which `#field` is renamed to `_field`.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { build, type PluginBuild } from 'esbuild';
import type { EntryRun } from '../../../src/core/entry-run.ts';
import type { CoreMember } from '../../../src/testing/core-member.ts';

function renamePrivateFields(bundler: PluginBuild): void {
  bundler.onLoad({ filter: /\.ts$/ }, async ({ path }) => ({
    contents: (await readFile(path, 'utf8')).replaceAll(/#(?=[a-z])/g, '_'),
    loader: 'ts',
  }));
}

const { outputFiles } = await build({
  entryPoints: [join(import.meta.dirname, '../../../src/testing/core-member.ts')],
  plugins: [{ name: 'rename private fields', setup: renamePrivateFields }],
  bundle: true,
  write: false,
  globalName: 'core',
});

/** `CoreMember`, on the copy of the core. */
export const TransparentMember: typeof CoreMember = runInThisContext(
  `(() => { ${outputFiles[0]?.text}; return core.CoreMember; })()`,
);

/**
 * Fields that cannot change a later step of the search. Every other field counts, so a new one can make the search
 * slower, but not incomplete.
 */
const IGNORED_FIELDS = new RegExp(
  [
    // The search sends no ticks, and closes no links.
    /Ms$|^timer$|^_unsupported$/,
    // The search never reaches these limits.
    /^window$|^_looseRuns$|^_bytesSinceWrite$|^_uncommittedBytes$/,
    // Constants, caches, and references back to the node.
    /^_?options$|^_status$|^_hasNewInput$|^_transitions$|^_state$/,
  ]
    .map(({ source }) => source)
    .join('|'),
);
const WRITE_NUMBER_FIELDS = /^write$|Write$/;

/** Returns a text that two `TransparentMember`s share only if they react alike to every later step. */
export function fingerprintOf(member: CoreMember): string {
  const { _state: state } = member.node as unknown as { readonly _state: { readonly lane: { durableWrite: number } } };
  return canonical([member, state], state.lane.durableWrite);
}

/** Serializes plain data or a part of the core. Writes are numbered from `durableWrite`, so that their count is free. */
export function canonical(value: unknown, durableWrite = 0): string {
  if (typeof value === 'function') return '';
  if (typeof value !== 'object' || value === null) return String(value);
  if (value instanceof Uint8Array) return value.join('.');
  if (value instanceof Map) return canonicalSet([...value], durableWrite);
  if (value instanceof Set) return canonicalSet([...value], durableWrite);
  if (Array.isArray(value)) return `[${value.map((item) => canonical(item, durableWrite)).join()}]`;
  if ('ends' in value) return entriesOf([value as EntryRun]).join();
  let text = '{';
  for (const [field, item] of Object.entries(value)) {
    if (IGNORED_FIELDS.test(field)) continue;
    // A repeated request adds the same held response again, and the network repeats every message anyway.
    if (field === '_held') text += canonicalSet(item, durableWrite);
    else if (typeof item === 'number' && WRITE_NUMBER_FIELDS.test(field)) text += Math.max(0, item - durableWrite);
    else text += canonical(item, durableWrite);
    text += ',';
  }
  return `${text}}`;
}

function canonicalSet(items: readonly unknown[], durableWrite: number): string {
  return [...new Set(items.map((item) => canonical(item, durableWrite)))].sort().join();
}

export function entryText(index: number, term: number, bytes: Uint8Array): string {
  return `${index}/${term}:${bytes.join('.')}`;
}

export function entriesOf(runs: readonly EntryRun[]): string[] {
  const entries: string[] = [];
  for (const run of runs)
    for (let index = run.firstIndex; index <= run.lastIndex; index++)
      entries.push(entryText(index, run.term, run.entry(index)));
  return entries;
}
