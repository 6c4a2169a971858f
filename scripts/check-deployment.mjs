// Runs what the container image contains, and lets the programs that read the files in deploy/ check them.
import { execFileSync, spawn } from 'node:child_process';
import { chmodSync, chownSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { root } from './lib/root.mjs';

const NOBODY = 65_534;
const work = mkdtempSync(join(tmpdir(), 'lockd-deployment-'));
const image = join(work, 'image');
const deploy = (name) => join(root, 'deploy', name);
let hasFailed = false;

try {
  chmodSync(work, 0o755);
  run(process.execPath, [deploy('image.mjs'), image]);
  await check('image: a node is healthy, not as root', runsHealthily);
  await check('compose.yaml', () =>
    run('docker-compose', ['-f', deploy('compose.yaml'), 'config', '--quiet'], { LOCKD_CLIENT_TOKEN: 'secret' }),
  );
  await check('lockd.service', () => {
    const unit = join(work, 'lockd.service');
    writeFileSync(
      unit,
      readFileSync(deploy('lockd.service'), 'utf8').replace(
        'ExecStart=lockd',
        `ExecStart=${join(image, 'bin', 'lockd.js')}`,
      ),
    );
    run('systemd-analyze', ['verify', '--man=no', unit]);
  });
  // kubectl reads each object as the kind that it names. It needs no cluster for that.
  await check('kubernetes.yaml', () =>
    run('kubectl', ['annotate', '--local', '-f', deploy('kubernetes.yaml'), 'checked=yes', '-o', 'name']),
  );
} finally {
  rmSync(work, { recursive: true, force: true });
}
process.exitCode = hasFailed ? 1 : 0;

async function check(name, body) {
  let outcome = 'right';
  try {
    await body();
  } catch (error) {
    const isAbsent = error.code === 'ENOENT' && error.syscall?.startsWith('spawn');
    outcome = isAbsent ? `skipped: there is no ${error.path}` : `WRONG\n${error.stderr || error.message}`;
    if (!isAbsent || process.env.CI_REQUIRE_ALL === '1') hasFailed = true;
  }
  process.stdout.write(`${name}: ${outcome}\n`);
}

function run(command, args, env = {}) {
  return execFileSync(command, args, {
    encoding: 'utf8',
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
}

/** Starts a node as the image does, and runs the check of its HEALTHCHECK. */
async function runsHealthily() {
  const port = 30_000 + (process.pid % 10_000);
  const data = join(work, 'data');
  mkdirSync(data);
  const user = process.getuid() === 0 ? { uid: NOBODY, gid: NOBODY } : {};
  if (user.uid !== undefined) chownSync(data, NOBODY, NOBODY);
  const [, , program] = /CMD \["node", ("-e"), (".*")\]$/m.exec(readFileSync(deploy('Dockerfile'), 'utf8'));
  const question = JSON.parse(program).replace('7101', `${port}`);
  const env = {
    PATH: process.env.PATH,
    LOCKD_DATA_DIR: data,
    LOCKD_NAME: 'n1',
    LOCKD_LISTEN_CLIENT: `127.0.0.1:${port}`,
    LOCKD_LISTEN_PEER: `127.0.0.1:${port + 1}`,
    LOCKD_INITIAL_CLUSTER: `n1=127.0.0.1:${port + 1}`,
  };
  const node = spawn(join(image, 'bin', 'lockd.js'), ['start'], { cwd: '/', env, stdio: 'ignore', ...user });
  const ended = new Promise((resolve) => node.once('exit', resolve));
  try {
    for (let attempt = 1; ; attempt += 1) {
      try {
        run(process.execPath, ['-e', question]);
        break;
      } catch (error) {
        if (attempt === 60 || node.exitCode !== null) throw error;
        await pause(500);
      }
    }
  } finally {
    node.kill('SIGTERM');
  }
  const code = await ended;
  if (code !== 0) throw new Error(`the node ended with ${code}`);
}
