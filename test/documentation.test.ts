import { join } from 'node:path/posix';
import { describe, expect, test } from 'vitest';
import { COMMANDS } from '../packages/lockd/src/cli/command-table.ts';
import { readRepository } from './architecture/repository.ts';
import { pages } from './documentation/pages.ts';
import { PRIVATE_HOOKS } from './documentation/private-hooks.ts';

const texts = readRepository();

const textOf = (path: string): string => texts.get(path) ?? '';

/** The distinct matches of `pattern` (or of its first group), sorted. */
function found(text: string, pattern: RegExp): string[] {
  return [...new Set([...text.matchAll(pattern)].map(([match, group]) => group ?? match))].sort();
}

describe('CLI flags in the manual', () => {
  const declared = COMMANDS.flatMap((command) => command.flags ?? []);
  const definitions = declared.flatMap(({ syntax, aliases = [] }) => [syntax, ...aliases]).join('\n');
  const flags = found(definitions, /--[a-z][a-z-]+/g);
  const flagsOfOthers = [
    '--access',
    '--address',
    '--cacert',
    '--close-grace-delay',
    '--create-home',
    '--disable-warning',
    '--entrypoint',
    '--foreground',
    '--from-literal',
    '--help',
    '--hostname',
    '--fault',
    '--ignore-missing',
    '--import',
    '--json',
    '--max-old-space-size',
    '--max-semi-space-size',
    '--mount-proc',
    '--network',
    '--no-install',
    '--now',
    '--omit',
    '--patch',
    '--permission',
    '--plugin-timeout',
    '--replicas',
    '--require',
    '--rm',
    '--scale',
    '--shell',
    '--signal',
    '--system',
    '--tag',
    '--test',
    '--user',
    '--user-group',
    '--watch',
    '--world',
  ];
  const flagsOn = (page: string): string[] =>
    found(textOf(page), /(?<![\w-])--[a-z][a-z-]+/g).filter((flag) => !flagsOfOthers.includes(flag));

  // These pages describe the flags of the repository's tools instead of the CLI.
  const ofTools = /^docs\/internals\/(?:fault-injection|recipes|releasing|tests)\.md$/;
  const ofProduct = [...pages.keys()].filter((page) => page.startsWith('docs/') && !ofTools.test(page));
  test.each([...ofProduct, 'packages/client/PROTOCOL.md'])('%s mentions only CLI flags that exist', (page) => {
    expect(flagsOn(page).filter((flag) => !flags.includes(flag))).toEqual([]);
  });
});

test('the manual and the files in deploy/ mention only metrics that exist', () => {
  const sources = [...texts].flatMap(([path, text]) => (path.startsWith('packages/lockd/src/') ? [text] : []));
  const declared = found(sources.join('\n'), /(?:counter|gauge|histogram)\(\s*'(lockd_\w+)'/gi);
  const files = [
    'docs/deploy/standalone.md',
    'docs/internals/storage-and-instances.md',
    'docs/reference/cluster.md',
    'docs/operate/monitoring.md',
    'docs/operate/troubleshooting.md',
    'deploy/prometheus-alerts.yaml',
    'deploy/grafana-dashboard.json',
  ];
  // Compose names its volumes like metrics.
  const text = files
    .map(textOf)
    .join('\n')
    .replaceAll(/^docker volume .*/gm, '');
  const named = found(text, /(?<![\w#])(lockd_\w+?)(?:_bucket)?\b/g);
  expect(named.length).toBeGreaterThan(20);
  expect(named.filter((name) => !declared.includes(name))).toEqual([]);
});

test('the protocol’s documentation lists every admin operation and refusal reason', () => {
  const sources = [...texts].flatMap(([path, text]) =>
    /^packages\/lockd\/src\/cluster\/(?!autopilot|embedded-members|listed-members|failure-domains)/.test(path)
      ? [text]
      : [],
  );
  const terms = found(sources.join('\n'), /(?:refused\(|reason: |op === |^ {2}\[)'([a-z]+(?:-[a-z]+)*)'/gm);
  expect(terms.length).toBeGreaterThan(20);
  const page = textOf('packages/client/src/protocol/messages.ts');
  expect(terms.filter((term) => !page.includes(`\`${term}\``))).toEqual([]);
});

test('the install commands in the manual use the current version', () => {
  const { version } = JSON.parse(textOf('package.json')) as { readonly version: string };
  expect(found([...pages.values()].join('\n'), /\blockd-(\d[\w.-]+)\.tgz/g)).toEqual([version]);
});

test.each(['README.md'])(
  'each figure in %s is one of the result that it links to, rounded to two digits, and is from the commit that the page names',
  (page) => {
    const costs = /^## What it costs$(.*?)^## /ms.exec(textOf(page))?.[1] ?? textOf(page);
    const figures = [...costs.matchAll(/\[([\d,.]+)( ms| MiB)?\]\([./]*(bench\/results\/[\w.-]+)/g)];
    expect(figures.filter(([, , unit]) => unit)).toHaveLength(costs.match(/\d (?:ms|MiB)\b/g)?.length ?? -1);
    for (const [link, figure, , path = ''] of figures) {
      const measured = found(textOf(path), /\| +([\d,.]+)(?= \|)/g).map((text) => Number(text.replaceAll(',', '')));
      const rounded = measured.map((value) => value.toLocaleString('en-US', { maximumSignificantDigits: 2 }));
      expect(rounded, `the figure of ${link}`).toContain(figure);
      const [named = ''] = found(costs, /commit `(\w+)`/g);
      expect(textOf(path), `the commit of ${link}`).toContain(`· commit ${named}`);
    }
  },
);

test('the manual, the home page and the manifest use one Kubernetes selector', () => {
  const shown = [...pages.values(), textOf('deploy/kubernetes-embedded.yaml')].join('\n');
  expect(found(shown, /kubernetes:([\w-]+=[\w-]+)/g)).toEqual(['lockd-cluster=shop']);
});

test.each(['docs/internals/recipes.md', 'docs/internals/tests.md'])('%s names only source files that exist', (page) => {
  const named = found(textOf(page), /`([\w./-]+\.(?:ts|mjs))`/g);
  expect(named.filter((name) => ![...texts.keys()].some((path) => `/${path}`.endsWith(`/${name}`)))).toEqual([]);
});

test('the index for users or the one for contributors links to every page under docs/', () => {
  const listed = ['docs', 'docs/internals'].flatMap((folder) =>
    found(textOf(`${folder}/README.md`), /\]\(([^)#]+)\)/g).map((link) => join(folder, link)),
  );
  const unlisted = [...pages.keys()].filter((page) => page.startsWith('docs/') && !listed.includes(page));
  expect(unlisted).toEqual([]);
});

describe.each([...pages].filter(([page]) => page.startsWith('docs/api/')))('%s', (_page, text) => {
  test('names no release, because the changelog has the differences between them', () => {
    expect(found(text, /\b(?:since|before|than|until|from|only|in|lockd|version) \d+\.\d+\b(?! m?s\b)/gi)).toEqual([]);
  });

  test('has a heading for each option that a signature declares inline', () => {
    const headings = [...text.matchAll(/^(\w+)\([^)]*?options\??: \{ (.*?) \}/gm)].flatMap(([, call, options = '']) =>
      found(options, /(\w+)\??:/g).map((option) => `#### ${call} option ${option}\n`),
    );
    expect(headings.filter((heading) => !text.includes(heading))).toEqual([]);
  });

  test('has a different anchor for each heading', () => {
    const anchors = (text.match(/(?<=^##+ ).*/gm) ?? []).map((heading) => heading.toLowerCase().replaceAll('.', ''));
    expect(anchors.filter((anchor, at) => anchors.indexOf(anchor) !== at)).toEqual([]);
  });
});

test('no page, docstring or example has a signal handler that a second signal would bypass', () => {
  const shown = [...texts].filter(
    ([path]) =>
      pages.has(path) || /^(?:examples|deploy|packages\/client\/src|packages\/lockd\/src\/embed)\//.test(path),
  );
  const oneTimeHandler = /(?:process\.once\(|once\(process, )(?:['"]SIG|signal)/;
  expect(shown.flatMap(([path, text]) => (oneTimeHandler.test(text) ? path : []))).toEqual([]);
});

test('the list of private hooks names existing hooks and tests, and each member that begins with an underscore', () => {
  const stale = PRIVATE_HOOKS.filter(({ hook, source, check }) => !textOf(source).includes(hook) || !texts.has(check));
  expect(stale).toEqual([]);
  const used = [...texts]
    .filter(([path]) => /^packages\/\w+\/src\//.test(path))
    .flatMap(([source, text]) => found(text, /[\w)?]\.(_+[a-z]\w+)/gi).map((hook) => `${source} ${hook}`));
  expect(PRIVATE_HOOKS.map(({ hook, source }) => `${source} ${hook}`)).toEqual(expect.arrayContaining(used));
});
