import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readJson } from '../../../scripts/lib/root.ts';
import { execute } from '../../../scripts/lib/run.ts';
import { asLockd } from '../../../scripts/package/contents.ts';
import { plugNPlayChecks } from './plug-n-play.ts';

interface Manager {
  readonly name: string;
  /** False for Yarn 4, which accepts a git repository only by a network address. */
  readonly takesFileUrls: boolean;
  /** Adds lockd to a project, with the commands of docs/start/install.md. */
  install(project: string, from: string): Promise<unknown>;
  /** Replaces the usual checks, for a project without node_modules. */
  checks?(project: string): Record<string, () => Promise<void>>;
}

export const npm: Manager = {
  name: 'npm',
  takesFileUrls: true,
  install: (project, from) => execute('npm', ['install', asLockd(from)], project),
};

/** Returns the package managers to test: the installed npm, and others from the registry. */
export async function managers(folder: string): Promise<Manager[]> {
  const { packageManager } = readJson('tools', 'package.json');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'package.json'), '{ "private": true }\n');
  await execute('npm', ['install', packageManager, 'yarn@1.22.22', '@yarnpkg/cli-dist@4.19.0'], folder);
  const modules = join(folder, 'node_modules');
  const yarn = join(modules, '@yarnpkg/cli-dist/bin/yarn.js');
  return [
    npm,
    {
      name: 'pnpm',
      takesFileUrls: true,
      install: (project, from) => installWithPnpm(join(modules, 'pnpm/pnpm'), project, from),
    },
    {
      name: 'Yarn 1',
      takesFileUrls: true,
      install: (project, from) =>
        execute(process.execPath, [join(modules, 'yarn/bin/yarn.js'), 'add', asLockd(from)], project),
    },
    {
      name: 'Yarn 4, node_modules',
      takesFileUrls: false,
      install: (project, from) => installWithYarn(yarn, project, from, { nodeLinker: 'node-modules' }),
    },
    {
      name: 'Yarn 4',
      takesFileUrls: false,
      install: (project, from) => installWithYarn(yarn, project, from, {}),
      checks: (project) => plugNPlayChecks(yarn, project),
    },
  ];
}

function installWithYarn(yarn: string, project: string, from: string, more: object): Promise<string> {
  const settings = { enableTelemetry: false, approvedGitRepositories: [from.replace('git+', '')], ...more };
  // JSON is also valid YAML.
  writeFileSync(join(project, '.yarnrc.yml'), JSON.stringify(settings));
  writeFileSync(join(project, 'yarn.lock'), '');
  return execute(process.execPath, [yarn, 'add', `lockd@${from}`], project);
}

/**
 * Installs lockd with pnpm. pnpm builds a git dependency with the package manager in its `packageManager` field, which
 * lockd has for Yarn 4. That field must have no version, or pnpm would download that version and demand a registry
 * signature, which many mirrors do not serve.
 */
async function installWithPnpm(pnpm: string, project: string, from: string): Promise<void> {
  if (from.startsWith('git+')) {
    writeFileSync(
      join(project, 'pnpm-workspace.yaml'),
      JSON.stringify({ allowBuilds: { [`${readJson('package.json').name}@${from}`]: true } }),
    );
  }
  await execute(pnpm, ['add', asLockd(from)], project);
  await execute(pnpm, ['install', '--frozen-lockfile'], project);
}
