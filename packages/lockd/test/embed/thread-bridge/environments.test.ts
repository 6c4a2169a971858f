import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { LOCKD_BIN, neighbouringPorts } from '@lockd/testkit';
import { build } from 'esbuild';
import { beforeEach, describe, expect, test } from 'vitest';
import { PACKAGE } from '../../support/embedded.ts';

let directory: string;
let port: number;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'lockd-environments-'));
  port = await neighbouringPorts(101);
  return () => rmSync(directory, { recursive: true, force: true });
});

/** Writes a program that calls `embed` for each kind of `peers`, and prints the outcomes. */
function writeProgram(kinds: readonly string[] = ['this-machine', '127.0.0.1']): string {
  const program = `
    import { embed } from ${JSON.stringify(fileURLToPath(PACKAGE))};
    (async () => {
      for (const peers of ${JSON.stringify(kinds)})
        await embed({ peers, port: ${port}, secret: 's'.repeat(32), dataDir: process.cwd() + '/data-' + peers })
          .then((locks) => locks.close())
          .then(() => console.log('started'), (error) => console.log(error.message));
    })();`;
  writeFileSync(join(directory, 'program.mjs'), program);
  return 'program.mjs';
}

async function linesOf(args: readonly string[], nodeOptions = ''): Promise<string[]> {
  const options = { cwd: directory, env: { NODE_OPTIONS: nodeOptions } };
  return (await promisify(execFile)(process.execPath, args, options)).stdout.trim().split('\n');
}

describe('the thread of embed()', () => {
  test.each([
    [
      'in any spelling',
      '-r "./pre load.cjs" --import="./pre load.cjs" --max-old-space-size=300 --tls-min-v1.2',
      ' --tls-min-v1.2',
    ],
    ['next to a flag that workers reject', '--use-openssl-ca --require "./pre load.cjs" --max-old-space-size=300', ''],
  ])(
    'the worker thread of embed() drops the preloads from the NODE_OPTIONS value %s, and keeps --max-old-space-size',
    async (_, nodeOptions, kept) => {
      const preload = `
      const threads = require('node:worker_threads');
      if (!threads.isMainThread) throw new Error('the preload ran again');
      threads.Worker = class extends threads.Worker {
        constructor(file, options) {
          super(file, options);
          console.log(options.env.NODE_OPTIONS);
        }
      };`;
      writeFileSync(join(directory, 'pre load.cjs'), preload);
      const lines = await linesOf([writeProgram(['this-machine'])], nodeOptions);
      expect(lines).toEqual([`--max-old-space-size=300${kept}`, 'started']);
    },
  );
});

describe('environments in which embed() cannot run', () => {
  test.each([
    ['cjs', 'bundle.cjs'],
    ['esm', 'bundle.mjs'],
  ] as const)(
    'embed() in a single-file bundle of the format %s fails with the advice to mark lockd as external',
    { tags: 'thorough' },
    async (format, outfile) => {
      const entryPoints = [writeProgram()];
      await build({
        absWorkingDir: directory,
        entryPoints,
        outfile,
        format,
        bundle: true,
        platform: 'node',
        alias: { lockd: fileURLToPath(PACKAGE) },
        logLevel: 'error',
      });
      const advice = expect.stringContaining('if the application is bundled, mark lockd as external');
      expect(await linesOf([outfile])).toEqual([advice, advice]);
    },
  );

  test('embed() in a webpack bundle, as ncc makes it, advises deploying node_modules/lockd, and then starts', {
    tags: 'thorough',
  }, async () => {
    await build({
      absWorkingDir: directory,
      entryPoints: [writeProgram(['this-machine'])],
      outfile: 'bundle.mjs',
      format: 'esm',
      bundle: true,
      platform: 'node',
      external: ['lockd'],
      banner: { js: 'function __webpack_require__() {}' },
      logLevel: 'error',
    });
    expect(await linesOf(['bundle.mjs'])).toEqual([expect.stringContaining('deploy all of node_modules/lockd')]);
    const installed = join(directory, 'node_modules', 'lockd');
    mkdirSync(installed, { recursive: true });
    writeFileSync(join(installed, 'package.json'), '{ "exports": "./index.mjs" }');
    writeFileSync(join(installed, 'index.mjs'), `export * from ${JSON.stringify(PACKAGE)};`);
    expect(await linesOf(['bundle.mjs'])).toEqual(['started']);
  });

  test.each([[[]], [['--allow-fs-write=*']], [['--allow-fs-write=*', '--allow-worker']]])(
    'embed() under the Node.js permission model with the flags %j fails with an error that names that model',
    { tags: 'thorough' },
    async (grants) => {
      const advice = expect.stringContaining('cannot run a node under the permission model');
      expect(await linesOf(['--permission', '--allow-fs-read=*', ...grants, writeProgram()])).toEqual([advice, advice]);
    },
  );
});

test('lockd start under the permission model names that model, and not the disk', { tags: 'thorough' }, async () => {
  const grants = ['--allow-fs-read=*', '--allow-fs-write=*', '--allow-addons', '--allow-net'];
  const [client, peer] = [`127.0.0.1:${port}`, `127.0.0.1:${port + 100}`];
  const flags = `--name n1 --data-dir n1 --listen-client ${client} --listen-peer ${peer} --initial-cluster n1=${peer}`;
  await expect(linesOf(['--permission', ...grants, LOCKD_BIN, 'start', ...flags.split(' ')])).rejects.toMatchObject({
    code: 64,
    stderr: expect.stringContaining('cannot run a node under the permission model'),
  });
});
