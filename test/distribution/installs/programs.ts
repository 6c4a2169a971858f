import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execute } from '../../../scripts/lib/run.ts';

/** Development tools that users' projects typically have, and that lockd must work with. */
export const TOOLS = ['typescript@7', '@types/node@26', 'jest@30', 'vitest@5', 'vite@8', 'esbuild@0.28'];

const BODY = `
  const endpoints = process.env.ENDPOINTS.split(',');
  const client = await connect({ endpoints, credentials: 'secret', connectTimeout: 60_000 });
  const token = await client.withLock('name', (lock) => lock.token);
  await client.close();
  if (!(token > 0)) throw new Error('no fencing token');`;
const CHECK_TYPES = `const code: string = new LockdError('LOCKD_BUSY', '', { retryable: true, outcome: 'unknown' }).code;`;
export const MODULE = `import { connect } from 'lockd/client';\nimport 'lockd';\n${BODY}\n`;
export const COMMON = `const { connect } = require('lockd/client');\nrequire('lockd');\n(async () => {${BODY}\n})();\n`;
const TEST = `
  test('a lock', async () => {${BODY}
  }, 60_000);
  test('the cluster for tests', async () => {
    const cluster = await testCluster();
    const client = await cluster.connect();
    const error = await client.acquire('').catch((reason) => reason);
    expect(error instanceof LockdError).toBe(true);
    await cluster.close();
  }, 60_000);`;

type Files = Readonly<Record<string, string>>;

interface Program {
  readonly name: string;
  /** Whether it needs the packages of `TOOLS`. */
  readonly needsTools: boolean;
  run(project: string, endpoints: readonly string[]): Promise<void>;
}

/** Sample programs that each acquire a lock, in different module systems and tools. */
export const programs: readonly Program[] = [
  program('import', { 'a.mjs': MODULE }, [['node', 'a.mjs']]),
  program('require()', { 'a.cjs': COMMON }, [['node', 'a.cjs']]),
  typescript('nodenext', { module: 'nodenext' }, 'module'),
  typescript('nodenext, CommonJS', { module: 'nodenext' }, 'commonjs'),
  typescript('commonjs', { module: 'commonjs' }, 'commonjs'),
  typescript('bundler', { module: 'esnext', moduleResolution: 'bundler' }, 'module'),
  program(
    'Jest, CommonJS',
    {
      'package.json': '{ "jest": { "testMatch": ["**/a.test.js"] } }',
      'a.test.js': `const { connect, LockdError } = require('lockd/client');\nconst { testCluster } = require('lockd/testing');${TEST}`,
    },
    [['jest', '--rootDir', '.']],
  ),
  program(
    'Vitest',
    {
      'a.test.mjs': `import { expect, test } from 'vitest';\nimport { connect, LockdError } from 'lockd/client';\nimport { testCluster } from 'lockd/testing';${TEST}`,
    },
    [['vitest', 'run', '--root', '.']],
  ),
  {
    name: 'one file, by esbuild',
    needsTools: true,
    async run(project, endpoints) {
      const folder = write(project, 'function', { 'a.cjs': COMMON.replace("require('lockd');\n", '') });
      const file = join(project, '..', `function-${process.pid}.cjs`);
      const options = ['--bundle', '--platform=node', '--format=cjs', `--outfile=${file}`];
      await execute(binary(project, 'esbuild'), ['a.cjs', ...options], folder);
      // Run the bundle outside the project, to prove that it needs no installed package.
      await execute(process.execPath, [file], join(project, '..'), { ENDPOINTS: endpoints.join() });
      rmSync(file);
    },
  },
];

function typescript(name: string, options: object, type: string): Program {
  const compilerOptions = { strict: true, target: 'es2022', types: ['node'], outDir: 'out', ...options };
  const main = `import { connect, LockdError } from 'lockd/client';\nimport { createNode } from 'lockd';
    import { testCluster } from 'lockd/testing';\n${CHECK_TYPES}
    void [code, createNode, testCluster];\nasync function main(): Promise<void> {${BODY.replace('process.env.ENDPOINTS', '(process.env.ENDPOINTS as string)')}\n}\nvoid main();\n`;
  return program(
    `TypeScript, ${name}`,
    {
      'package.json': JSON.stringify({ type }),
      'tsconfig.json': JSON.stringify({ compilerOptions, files: ['a.ts'] }),
      'a.ts': main,
    },
    [['tsc'], ['node', 'out/a.js']],
  );
}

function program(name: string, files: Files, commands: readonly [string, ...string[]][]): Program {
  return {
    name,
    needsTools: commands.some(([command]) => command !== 'node'),
    async run(project, endpoints) {
      const folder = write(project, name.replaceAll(/\W+/g, '-'), files);
      for (const [command, ...args] of commands) {
        await execute(command === 'node' ? process.execPath : binary(project, command), args, folder, {
          ENDPOINTS: endpoints.join(),
        });
      }
    },
  };
}

export function write(project: string, name: string, files: Files): string {
  const folder = join(project, name);
  mkdirSync(folder, { recursive: true });
  for (const [file, text] of Object.entries(files)) writeFileSync(join(folder, file), text);
  return folder;
}

export const binary = (project: string, name: string): string => join(project, 'node_modules', '.bin', name);
