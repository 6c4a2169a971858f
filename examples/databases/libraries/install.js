// Installs the libraries of package.json, unless that was done for these versions of the files and of Node.js. They take
// about 400 MB, so they are not part of the workspace. Nothing is downloaded except npm packages and, where npm has
// none, the headers of Node.js. `--sqlite` also compiles the drivers of SQLite.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';

process.chdir(import.meta.dirname);
const wanted = [process.version, readFileSync('package.json'), readFileSync('install.js')].join('\n');

function run(program, args, variables = {}) {
  // Drop the variables that `npm run` has set, because they would point npm at the repository's root package.
  const inherited = Object.entries(process.env).filter(([name]) => !/^npm_(package_|config_local_prefix)/.test(name));
  execFileSync(program, args, { env: { ...Object.fromEntries(inherited), ...variables }, stdio: 'inherit' });
}

function once(name, step) {
  const stamp = `node_modules/.${name}`;
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) return;
  step();
  writeFileSync(stamp, wanted);
}

once('installed', () => {
  run('npm', ['install', '--ignore-scripts', '--no-audit', '--no-fund', '--no-package-lock']);
  mkdirSync('node_modules/.generated', { recursive: true });
  for (const provider of ['postgresql', 'mysql', 'sqlite']) {
    const schema = `node_modules/.generated/${provider}.prisma`;
    const generator = `generator client {\n  provider = "prisma-client-js"\n  output = "${provider}"\n}`;
    const model = 'model accounts {\n  id Int @id\n  balance Int\n}';
    writeFileSync(schema, `${generator}\ndatasource db {\n  provider = "${provider}"\n}\n${model}\n`);
    // Only migrations use the schema engine. Prisma downloads it unless this variable names a file.
    const offline = { PRISMA_SCHEMA_ENGINE_BINARY: process.execPath, CHECKPOINT_DISABLE: '1' };
    run('node_modules/.bin/prisma', ['generate', '--no-hints', '--schema', schema], offline);
  }
});

// Without optimization, the two copies of SQLite compile in about a minute.
const FROM_SOURCE = { npm_config_build_from_source: 'true', CFLAGS: '-O0', CXXFLAGS: '-O0' };
if (process.argv.includes('--sqlite'))
  once('compiled', () => run('npm', ['rebuild', 'better-sqlite3', 'sqlite3'], FROM_SOURCE));
