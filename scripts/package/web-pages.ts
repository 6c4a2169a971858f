// Builds the web pages. Each becomes one HTML document with its script and style inline, exported by a generated
// module. A module needs no file access at run time, so a page also survives when an application bundles lockd.
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { build } from 'esbuild';
import { root } from '../lib/root.ts';

/**
 * The dashboard page. `sources` holds its index.html, main.ts and style.css. `module` is the generated file, which the
 * `imports` field of the package's package.json refers to.
 */
export const STATUS_PAGE = {
  sources: 'packages/lockd/src/dashboard/browser',
  module: 'packages/lockd/.tsbuild/status-page.js',
};
const REPORT_PAGE = {
  sources: 'jepsen-style-tests/src/report/browser',
  module: 'jepsen-style-tests/.tsbuild/report-page.js',
};

const STYLE_TAG = /<link rel="stylesheet" href="style\.css" ?\/?>/;
const SCRIPT_TAG = /<script src="main\.ts"><\/script>/;

export async function buildWebPages(): Promise<void> {
  await Promise.all([STATUS_PAGE, REPORT_PAGE].map(buildWebPage));
}

/** Writes the module of one page. Resolves to the files whose code the page contains, including those of libraries. */
export async function buildWebPage({ sources, module }: typeof STATUS_PAGE): Promise<string[]> {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    // One entry point, so that style sheets imported by modules end up in the same output as style.css.
    stdin: { contents: "import './style.css'; import './main.ts';", resolveDir: join(root, sources) },
    outfile: 'page.js',
    write: false,
    bundle: true,
    minify: true,
    format: 'iife',
    platform: 'browser',
    target: 'es2025',
    legalComments: 'none',
    metafile: true,
    logLevel: 'warning',
  });
  const textOf = (suffix: string) => outputFiles.find(({ path }) => path.endsWith(suffix))!.text;
  const [script, style] = [textOf('.js'), textOf('.css')];
  const template = readFileSync(join(root, sources, 'index.html'), 'utf8');
  for (const tag of [STYLE_TAG, SCRIPT_TAG]) {
    if (!tag.test(template)) throw new Error(`${sources}/index.html has no tag that matches ${tag}`);
  }
  const html = template
    .replace(SCRIPT_TAG, () => `<script>${script}</script>`)
    .replace(STYLE_TAG, () => `<style>${style}</style>`);
  const exported = Object.entries({ HTML: html, SCRIPT_HASH: hashOf(script), STYLE_HASH: hashOf(style) });
  writeIfChanged(
    join(root, module),
    exported.map(([name, value]) => `export const ${name} = ${JSON.stringify(value)};\n`).join(''),
  );
  return Object.values(metafile.outputs).flatMap(({ inputs }) => Object.keys(inputs));
}

/** The form in which a content security policy names an inline script or style. */
function hashOf(text: string): string {
  return `sha256-${createHash('sha256').update(text).digest('base64')}`;
}

/** Replaces the file atomically, because another process may be importing it. */
function writeIfChanged(path: string, text: string): void {
  if (existsSync(path) && readFileSync(path, 'utf8') === text) return;
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(`${path}.${process.pid}`, text);
  renameSync(`${path}.${process.pid}`, path);
}
