// Runs the contents of the container image, and checks each file in deploy/ with the tool that it is written for.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, test } from 'vitest';
import { connect } from '../../packages/client/src/index.ts';
import { root } from '../../scripts/lib/root.ts';
import { reservePorts, Subprocess, until, waitFor } from '../../tools/testkit/index.ts';
import { pages, snippetsOf } from '../documentation/pages.ts';

const NOBODY = 65_534;
const SHOP = join(root, 'examples/web-shop');
const deploy = (name) => join(root, 'deploy', name);
let work;
let image;

beforeAll(() => {
  work = mkdtempSync(join(tmpdir(), 'lockd-deployment-'));
  image = join(work, 'image');
  chmodSync(work, 0o755);
  run(process.execPath, [deploy('image.mjs'), image]);
});
afterAll(() => rmSync(work, { recursive: true, force: true }));

test('a node started from the container image’s files passes the health check without root', withTools(runsHealthily));
test('the health check of compose.yaml passes only for a node that is ready', withTools(checksReadiness));
test(
  'the replicas of compose-embedded.yaml keep their cluster and its records through a redeploy, and stop within the grace period',
  withTools(runsUnderCompose),
);
test(
  'all services of compose-one-host.yaml keep their data on one named volume as one user, and can be scaled',
  withTools(() => {
    const config = run('docker-compose', ['-f', deploy('compose-one-host.yaml'), 'config', '--format', 'json']);
    const { web, worker } = JSON.parse(config).services;
    for (const { environment, volumes, user, ports = [] } of [web, worker]) {
      const { type, source } = volumes.find(({ target }) => target === environment.XDG_STATE_HOME);
      assert.deepEqual([environment.LOCKD_PEERS, type, source, user], ['this-machine', 'volume', 'locks', 'node']);
      assert.ok(ports.every(({ published }) => published === undefined));
      run(process.execPath, ['-e', ''], environment);
    }
  }),
);
test(
  'systemd accepts lockd.service and rates its exposure as low',
  withTools(() => {
    const unit = join(work, 'lockd.service');
    writeFileSync(
      unit,
      readFileSync(deploy('lockd.service'), 'utf8').replace(
        'ExecStart=lockd',
        `ExecStart=${join(image, 'bin', 'lockd.js')}`,
      ),
    );
    run('systemd-analyze', ['verify', '--man=no', unit]);
    // This fails if the unit's exposure score is above 2.0 out of 10.
    run('systemd-analyze', ['security', '--offline=yes', '--threshold=20', unit]);
  }),
);
test(
  'the application of the Kubernetes manifest passes its probes, and exits within the termination grace period',
  withTools(runsAsPod),
);
test(
  'PM2 reloads the example application with ecosystem.config.cjs without having to kill a process',
  withTools(reloadsUnderPm2),
);
test(
  'PM2 with ecosystem.config.cjs lets the child process of a job finish during a reload',
  withTools(sparesChildUnderPm2),
);
test(
  'systemd accepts the unit for applications, which sends SIGTERM only to a directly started Node.js',
  withTools(() => {
    const page = 'docs/deploy/vms.md';
    const { text } = snippetsOf(page, pages.get(page)).find((snippet) => snippet.text.includes('[Service]'));
    assert.match(text, /^\[Service\]\n[^[]*^KillMode=mixed$/m);
    assert.match(text, /^ExecStart=\/usr\/bin\/node /m);
    const unit = join(work, 'shop.service');
    writeFileSync(unit, text.replace('/usr/bin/node', process.execPath));
    run('systemd-analyze', ['verify', '--man=no', unit]);
  }),
);
test('each guide and deployment page that mentions PM2 names kill_timeout', () => {
  const mentioning = [...pages].filter(
    ([page, text]) => /^docs\/(?:start|guides|deploy)\//.test(page) && text.includes('PM2'),
  );
  assert.deepEqual(
    mentioning.flatMap(([page, text]) => (text.includes('`kill_timeout`') ? [] : page)),
    [],
  );
});

/** Skips the test if a program that it runs is missing, unless `CI_REQUIRE_ALL` is set. */
function withTools(body) {
  return async ({ skip }) => {
    try {
      await body();
    } catch (error) {
      const isAbsent = error.code === 'ENOENT' && error.syscall?.startsWith('spawn');
      if (isAbsent && process.env.CI_REQUIRE_ALL !== '1') skip(`there is no ${error.path}`);
      throw error;
    }
  };
}

function run(command, args, env = {}, cwd = work) {
  return execFileSync(command, args, {
    cwd,
    encoding: 'utf8',
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
}

/** Starts a node as the image does, and runs the check of its HEALTHCHECK. */
async function runsHealthily() {
  const port = await reservePorts(2);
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
  const node = new Subprocess(join(image, 'bin', 'lockd.js'), ['start'], { cwd: '/', env, ...user });
  try {
    await retried(() => run(process.execPath, ['-e', question]));
  } finally {
    await node.stop(Infinity);
  }
  assert.equal(await node.ended(), 0, node.stderr);
}

async function checksReadiness() {
  const args = ['-f', deploy('compose.yaml'), 'config', '--format', 'json'];
  const secrets = { LOCKD_CLIENT_TOKEN: 'secret', LOCKD_PEER_SECRET: 's'.repeat(32) };
  const { services } = JSON.parse(run('docker-compose', args, secrets));
  const port = await reservePorts(4);
  const check = (path) =>
    run(
      process.execPath,
      ['-e', services.n1.healthcheck.test.at(-1).replace('7101', port).replace('/readyz', path)],
      secrets,
    );
  const start = (index) => {
    const env = {
      ...secrets,
      PATH: process.env.PATH,
      LOCKD_DATA_DIR: mkdtempSync(join(work, 'node-')),
      LOCKD_NAME: `n${index}`,
      LOCKD_LISTEN_CLIENT: `127.0.0.1:${port + index}`,
      LOCKD_LISTEN_PEER: `127.0.0.1:${port + 2 + index}`,
      LOCKD_INITIAL_CLUSTER: `n0=127.0.0.1:${port + 2},n1=127.0.0.1:${port + 3}`,
    };
    return new Subprocess(join(image, 'bin', 'lockd.js'), ['start'], { env });
  };
  const nodes = [start(0)];
  try {
    await retried(() => check('/livez'));
    assert.throws(() => check('/readyz'));
    nodes.push(start(1));
    await retried(() => check('/readyz'));
  } finally {
    await Promise.all(nodes.map((node) => node.stop(0)));
  }
}

/** Repeats `attempt` until it succeeds. The error of the last attempt fails the test. */
async function retried(attempt) {
  const succeeds = () =>
    Promise.resolve()
      .then(attempt)
      .then(
        () => true,
        () => false,
      );
  if (!(await waitFor(succeeds, 45_000, 500))) await attempt();
}

async function expectOk(port, path) {
  const response = await fetch(`http://127.0.0.1:${port}${path}`);
  assert.equal(response.status, 200, `${path}: ${await response.text()}`);
}

/** Runs the example shop with the pod's command, variables and probes. manifests.slow.test.ts checks the objects. */
async function runsAsPod() {
  const file = deploy('kubernetes-embedded-volumes.yaml');
  const printed = run('kubectl', ['annotate', '--local', '-f', file, 'checked=yes', '-o', 'json']);
  const objects = printed.split(/^(?=\{)/m).map((text) => JSON.parse(text));
  const pod = objects.find(({ kind }) => kind === 'StatefulSet').spec.template.spec;
  const [container] = pod.containers;
  const variables = Object.fromEntries(container.env.map(({ name, value = 's'.repeat(32) }) => [name, value]));

  // Override only the addresses and the state directory. All other variables come from the manifest.
  const port = await reservePorts(101);
  const state = join(work, 'pod');
  const local = { LOCKD_PEERS: `127.0.0.1:${port}`, LOCKS_PORT: port, HOST: '127.0.0.1', PORT: port + 1 };
  const options = { cwd: SHOP, env: { PATH: process.env.PATH, ...variables, ...local, XDG_STATE_HOME: state } };
  const [, init] = /kubectl exec \S+ -- (.*)$/m.exec(readFileSync(file, 'utf8'));
  const shop = new Subprocess(container.command[0], container.command.slice(1), options);
  try {
    for (const { httpGet } of [container.livenessProbe, container.readinessProbe])
      await retried(() => expectOk(port + 1, httpGet.path));
    execFileSync('sh', ['-c', init], { ...options, stdio: 'pipe' });
    assert.ok(existsSync(join(state, 'lockd')), 'the data directory is not on the volume');
    // This is the slowest shutdown: the only instance waits until its timeout for another one to take over its vote.
    await shop.stop(pod.terminationGracePeriodSeconds * 1000);
    assert.equal(shop.child.exitCode, 0, shop.stderr);
  } finally {
    shop.child.kill('SIGKILL');
  }
}

/** Runs the example shop as Compose would, with a process for each container and a directory for each volume. */
async function runsUnderCompose() {
  const file = deploy('compose-embedded.yaml');
  const secret = 's'.repeat(32);
  const config = run('docker-compose', ['-f', file, 'config', '--format', 'json'], { LOCKD_SECRET: secret });
  const { services } = JSON.parse(config);
  const names = Object.keys(services);
  const firstPort = await reservePorts(100 + names.length);
  const portOf = (name) => firstPort + names.indexOf(name);
  const httpPortOf = (name) => portOf(name) + names.length;
  const addressOf = (name) => `127.0.0.1:${portOf(name)}`;
  const running = new Map();

  function containerOf(name) {
    const { environment, volumes = [] } = services[name];
    const volume = volumes.find(({ target }) => target === environment.XDG_STATE_HOME)?.source;
    const env = {
      ...environment,
      ...{ PATH: process.env.PATH, HOST: '127.0.0.1', PORT: httpPortOf(name), LOCKS_PORT: portOf(name) },
      LOCKD_PEERS: environment.LOCKD_PEERS.split(',').map(addressOf).join(),
      // Only a volume outlives its container.
      XDG_STATE_HOME: volume === undefined ? mkdtempSync(join(work, 'container-')) : join(work, volume),
    };
    return { cwd: SHOP, env };
  }
  async function start(name) {
    const [program, ...args] = services[name].command;
    running.set(name, new Subprocess(program, args, containerOf(name)));
    await retried(() => expectOk(httpPortOf(name), '/readyz'));
  }
  async function stop(name) {
    const shop = running.get(name);
    const [, seconds] = /^(\d+)s$/.exec(services[name].stop_grace_period);
    await shop.stop(seconds * 1000);
    assert.equal(shop.child.exitCode, 0, shop.stderr);
  }
  async function runsJob() {
    const endpoints = names.map((name) => `wss://${addressOf(name)}`);
    const client = await connect({ endpoints, secret, connectTimeout: '45s' });
    try {
      const voters = async () => (await client.status()).members.filter(({ role }) => role === 'voter');
      await retried(async () => assert.equal((await voters()).length, 3));
      return (await client.once('migration', { key: '1', keep: '1h' }, () => {})).ran;
    } finally {
      await client.close();
    }
  }

  // The replicas differ in their ports here, which would hide a shared volume.
  assert.equal(new Set(names.map((name) => containerOf(name).env.XDG_STATE_HOME)).size, 3);
  try {
    await Promise.all(names.map(start));
    const [, service, init] = /docker compose exec (\S+) (.*)$/m.exec(readFileSync(file, 'utf8'));
    execFileSync('sh', ['-c', init], { ...containerOf(service), stdio: 'pipe' });
    assert.equal(await runsJob(), true);
    await Promise.all(names.map(stop));
    await Promise.all(names.map(start));
    assert.equal(await runsJob(), false, 'after the redeploy');
    await Promise.all(names.map(stop));
  } finally {
    await Promise.all([...running.values()].map((shop) => shop.stop(0)));
  }
}

/** Runs `body` with a PM2 daemon of its own, in a folder that has ecosystem.config.cjs, and `program` as its script. */
async function withPm2(program, body) {
  const folder = mkdtempSync(join(work, 'pm2-'));
  // Without this file and the variable below, PM2 contacts its vendor to check its version.
  writeFileSync(join(folder, 'touch'), '');
  cpSync(deploy('ecosystem.config.cjs'), join(folder, 'ecosystem.config.cjs'));
  writeFileSync(join(folder, 'server.ts'), `import(${JSON.stringify(pathToFileURL(program))});`);
  const port = await reservePorts(2);
  const env = {
    ...{ PM2_HOME: folder, PM2_DISABLE_VERSION_CHECK: '1', XDG_STATE_HOME: join(folder, 'machine') },
    // Use a HOME that does not exist, so that lockd does not record this test's data directory in a home directory.
    HOME: '/nonexistent',
    ...{ LOCKD_PEERS: 'this-machine', LOCKS_PORT: port, HOST: '127.0.0.1', PORT: port + 1 },
  };
  run('pm2', ['ping'], env);
  try {
    await body({
      folder,
      httpPort: port + 1,
      pm2: (command) => run('pm2', [command, 'ecosystem.config.cjs'], env, folder),
    });
  } finally {
    run('pm2', ['kill'], env);
  }
}

/** Starts and reloads the example shop. Every old process must exit by itself. */
function reloadsUnderPm2() {
  return withPm2(join(SHOP, 'server.ts'), async ({ folder, httpPort, pm2 }) => {
    for (const command of ['start', 'reload']) {
      pm2(command);
      await retried(() => expectOk(httpPort, '/readyz'));
    }
    const log = readFileSync(join(folder, 'pm2.log'), 'utf8');
    const exits = [...log.matchAll(/exited with code \[(\w+)\] via signal \[(\w+)\]/g)].map(([, ...exit]) =>
      exit.join(),
    );
    assert.deepEqual(exits, Array(4).fill('0,SIGINT'));
  });
}

function sparesChildUnderPm2() {
  return withPm2(join(import.meta.dirname, 'deployment-job.cjs'), async ({ folder, pm2 }) => {
    const history = join(folder, 'history');
    pm2('start');
    await until('the child process', () => existsSync(history));
    pm2('reload');
    assert.equal(readFileSync(history, 'utf8'), 'started\nended with 0\n');
  });
}
