import { createHash } from 'node:crypto';
import { existsSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { root } from './root.ts';
import { pnpm } from './run.ts';

// Messages of the scripts go to stderr, because stdout belongs to the program that they start.
const log = (text: string) => process.stderr.write(`${text}\n`);

/** A step that ends sooner prints nothing. */
const ANNOUNCE_AFTER_MS = 1000;
const PROGRESS_EVERY_MS = 5000;

const modules = join(root, 'node_modules');
const stampPath = join(modules, '.lockd-installed');

/**
 * Installs the dependencies of the lockfile, unless nothing has changed since the last installation. Returns an exit
 * code.
 */
export async function install(): Promise<number> {
  const state = installState();
  if (hasBuildTools() && existsSync(stampPath) && readFileSync(stampPath, 'utf8') === state) return 0;
  const code = await installLocked(['--filter=!./tools/site']);
  if (code === 0) writeFileSync(stampPath, state);
  return code;
}

/** Adds the dependencies of the manual's site, which are large, and which nothing else needs. Returns an exit code. */
export function installForSite(): Promise<number> {
  return installLocked([]);
}

/** Installs only what the published package is built from, unless that is there. Returns an exit code. */
export async function installForBuild(): Promise<number> {
  return hasBuildTools() ? 0 : installLocked(['--prod', '--filter=./packages/*', '--filter=./tools']);
}

/** `npm install` and Yarn remove these links, because the root's manifest has no dependencies. */
function hasBuildTools(): boolean {
  return ['esbuild', 'typescript-7'].every((name) => existsSync(join(modules, name)));
}

async function installLocked(flags: readonly string[]): Promise<number> {
  // pnpm's own records would hide from it what another package manager has removed.
  if (!hasBuildTools()) removeModules();
  // pnpm does not read npm's variables.
  const { npm_config_registry: registry } = process.env;
  // Without --ignore-scripts, `prepare` would build the published package.
  const args = ['install', '--frozen-lockfile', '--ignore-scripts', ...(registry ? [`--registry=${registry}`] : [])];
  // pnpm's output is shown only after a failure.
  const output: Buffer[] = [];
  const attempt = () => pnpm([...args, ...flags], { onOutput: (chunk) => output.push(chunk) });
  const code = await withProgress('installing dependencies', async () => {
    const first = await attempt();
    // Another major version of pnpm has installed, and this one does not replace that with a filter.
    if (first === 0 || !Buffer.concat(output).includes('ERR_PNPM_UNEXPECTED_STORE')) return first;
    removeModules();
    output.length = 0;
    return await attempt();
  });
  if (code !== 0) {
    process.stderr.write(Buffer.concat(output));
    log('The installation failed. After a change of dependencies, `npm run deps` brings the lockfile up to date.');
  }
  return code;
}

function removeModules(): void {
  for (const folder of workspaceFolders()) rmSync(join(root, folder, 'node_modules'), { recursive: true, force: true });
}

/** Forgets the last installation, so that the next `install` runs again. */
export function forgetInstall(): void {
  rmSync(stampPath, { force: true });
}

/** Builds the two web pages, which are the only generated modules. Returns an exit code. */
export async function buildPages(): Promise<number> {
  // Imported late, because esbuild is missing before the first installation.
  const { buildWebPages } = await import('../package/web-pages.ts');
  await withProgress('building the dashboard', buildWebPages);
  return 0;
}

/** Runs a step, and prints its activity for as long as it lasts. */
async function withProgress<Result>(activity: string, step: () => Promise<Result>): Promise<Result> {
  const startMs = performance.now();
  const seconds = () => Math.round((performance.now() - startMs) / 1000);
  const announcement = setTimeout(() => log(activity), ANNOUNCE_AFTER_MS);
  const progress = setInterval(() => log(`  still ${activity} (${seconds()} s)`), PROGRESS_EVERY_MS);
  try {
    return await step();
  } finally {
    clearTimeout(announcement);
    clearInterval(progress);
  }
}

function installState(): string {
  const hash = createHash('sha256');
  hash.update(`${process.platform} ${process.arch} ${process.versions.modules}\n`);
  for (const path of [
    'pnpm-lock.yaml',
    'pnpm-workspace.yaml',
    ...workspaceFolders().map((f) => join(f, 'package.json')),
  ]) {
    hash.update(`${path}\n`).update(readFileSync(join(root, path)));
  }
  return hash.digest('hex');
}

/** The folders of all packages, the root included, as in pnpm-workspace.yaml. */
export function workspaceFolders(): string[] {
  const manifests = '{.,packages/*,bench,jepsen-style-tests,examples/*,tools,tools/*}/package.json';
  return globSync(manifests, { cwd: root }).map(dirname).sort();
}
