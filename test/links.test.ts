import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path/posix';
import { describe, expect, test } from 'vitest';
import { readRepository } from './architecture/repository.ts';

type Texts = ReadonlyMap<string, string>;

/** Returns the links between pages whose target file or heading does not exist. */
function deadLinks(texts: Texts): string[] {
  const folders = new Set([...texts.keys()].flatMap(foldersAbove));
  return [...texts].flatMap(([page, text]) => {
    if (!page.endsWith('.md')) return [];
    const links = [...withoutCode(text).matchAll(/(?<!!)\[[^\]]*\]\((?!\w+:)([^)\s]+)\)/g)].map(
      ([, link]) => link as string,
    );
    return links
      .filter((link) => {
        const [path = '', heading] = link.split('#');
        const target = path === '' ? page : join(dirname(page), path);
        if (!texts.has(target)) return !folders.has(target);
        return heading !== undefined && target.endsWith('.md') && !headingsOf(texts.get(target) as string).has(heading);
      })
      .map((link) => `${page}: ${link}`);
  });
}

function foldersAbove(path: string): string[] {
  const folder = dirname(path);
  return folder === '.' ? [] : [folder, ...foldersAbove(folder)];
}

function withoutCode(text: string): string {
  return text.replaceAll(/^```[^]*?^```/gm, '');
}

/** The anchors of a page's headings, as they appear after `#` in a link. */
function headingsOf(text: string): Set<string> {
  const headings = withoutCode(text).match(/(?<=^#+ ).*/gm) ?? [];
  return new Set(
    headings.map((heading) =>
      heading
        .toLowerCase()
        .replaceAll(/[^\p{L}\p{N}\- _]/gu, '')
        .replaceAll(' ', '-'),
    ),
  );
}

/** Returns the documented `vitest -t` commands whose title matches no test at the given path. */
function deadTests(texts: Texts): string[] {
  return [...texts].flatMap(([page, text]) => {
    if (!page.endsWith('.md')) return [];
    const commands = [...text.matchAll(/npx --no-install vitest run (?<place>\S+) -t "(?<name>[^"]+)"/g)];
    return commands
      .filter(({ groups }) => {
        const { place, name } = groups as { readonly place: string; readonly name: string };
        return ![...texts].some(
          ([path, code]) => path.endsWith('.test.ts') && path.includes(place) && code.includes(name),
        );
      })
      .map(([command]) => `${page}: ${command}`);
  });
}

describe('test commands in the manual', () => {
  test('every test that the manual runs by title exists', () => {
    expect(deadTests(readRepository())).toEqual([]);
  });

  test('the check of documented vitest commands detects a wrong path or test title', () => {
    const commands =
      'npx --no-install vitest run a/b -t "it is" npx --no-install vitest run a/c -t "it is" npx --no-install vitest run a/b -t "it was"';
    const texts = new Map([
      ['README.md', commands],
      ['a/b/c.test.ts', "test('so it is', …"],
    ]);
    expect(deadTests(texts)).toEqual([
      'README.md: npx --no-install vitest run a/c -t "it is"',
      'README.md: npx --no-install vitest run a/b -t "it was"',
    ]);
  });
});

describe('links between pages', () => {
  test('every link between documentation pages points to an existing file and heading', () => {
    expect(deadLinks(readRepository())).toEqual([]);
  });

  test('the documentation link check detects a missing file and a missing heading', () => {
    const texts = new Map([
      [
        'README.md',
        '# A `b`, c\n[a](docs/a.md) [b](docs/b.md#two) [c](#a-b-c) [d](docs) [e](https://example.org) [f](#gone)',
      ],
      ['docs/b.md', '## Old\n\n## One\n```\n[x](y)\n```\n[r](../README.md) [o](#old)'],
    ]);
    expect(deadLinks(texts)).toEqual(['README.md: docs/a.md', 'README.md: docs/b.md#two', 'README.md: #gone']);
  });
});

test('every image that a documentation page embeds exists', () => {
  const images = [...readRepository()]
    .filter(([page]) => page.endsWith('.md'))
    .flatMap(([page, text]) =>
      [...text.matchAll(/!\[[^\]]*\]\((?!\w+:)([^)\s]+)\)/g)].map(([, path]) => join(dirname(page), path as string)),
    );
  expect(images.length).toBeGreaterThan(2);
  expect(images.filter((path) => !existsSync(new URL(`../${path}`, import.meta.url)))).toEqual([]);
});
