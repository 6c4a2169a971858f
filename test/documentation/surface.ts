// Reads the names that the promise of stability covers from the manual. CI checks that docs/api matches the source.
import { codeSpansOf, pages } from './pages.ts';

const textOf = (page: string): string => pages.get(page) ?? '';

const matchesOf = (text: string, pattern: RegExp): string[] =>
  [...text.matchAll(pattern)].map(([, name]) => name as string);

/** Returns the texts under the second-level headings of a page, by heading. */
function sectionsOf(page: string): Map<string, string> {
  const sections = textOf(page).split(/^## /m).slice(1);
  return new Map(sections.map((text) => [text.slice(0, text.indexOf('\n')), text]));
}

/** Exports, their members and options, and the codes of errors and warnings: each has a heading. */
function headings(): string[] {
  return [...pages].flatMap(([page, text]) => {
    // The SDK's pages are one module, so a name may move between them.
    const module = /^docs\/api\/(?!cli\.md|metrics\.md)(\w+)/.exec(page)?.[1];
    if (module === undefined) return [];
    return matchesOf(text, /^#{2,4} (\w.*?)(?: \(.*\))?$/gm).map((name) => `${module}: ${name}`);
  });
}

function commandLine(): string[] {
  return [...sectionsOf('docs/api/cli.md')].flatMap(([heading, text]) => {
    const flags = matchesOf(text, /^- \*\*(`-.*)$/gm).flatMap((line) =>
      matchesOf(line, /(?<=[` ])(--?[\w-]+|LOCKD_\w+)/g),
    );
    const exitCodes = heading === 'Exit codes' ? matchesOf(text, /^ +(\d+) {2}/gm) : [];
    const names = [...flags, ...exitCodes].map((name) => `cli: ${heading}: ${name}`);
    return heading.startsWith('lockd ') ? [`cli: ${heading}`, ...names] : names;
  });
}

function metrics(): string[] {
  return matchesOf(textOf('docs/api/metrics.md'), /^\| `(lockd_\w+)/gm).map((name) => `metrics: ${name}`);
}

function conditions(): string[] {
  const table = sectionsOf('docs/reference/cluster.md').get('Conditions') ?? '';
  return matchesOf(table, /^(\| `.*?\|.*?\|)/gm).flatMap((cells) =>
    codeSpansOf(cells).map((name) => `conditions: ${name}`),
  );
}

/** Returns one line for each public name. */
export function publicSurface(): Set<string> {
  return new Set([...headings(), ...commandLine(), ...metrics(), ...conditions()].sort());
}
