// Exercises embed() and the shared secret on the runtime that executes this file, in a project that has installed lockd.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import process from 'node:process';
import { setTimeout as pause } from 'node:timers/promises';
import { createNode, embed } from 'lockd';
import { connect } from 'lockd/client';

const port = Number(process.env.PORT);
const dataDir = process.env.DATA_DIR;
const options = { peers: 'this-machine', port, dataDir: `${dataDir}/machine` };

// A process that hangs, or does not exit by itself, is a failure.
setTimeout(() => process.exit(3), 120_000).unref();

if (process.env.IS_HOST === undefined) {
  // A process that exits before the checks finish, because nothing keeps it alive, is a failure too.
  process.exitCode = 4;
  await checkTakeover();
  await checkSecret();
  await checkKeyFiles();
  await checkCluster();
  process.exitCode = 0;
} else {
  await embed(options);
  process.stdout.write('hosting\n');
}

async function checkTakeover() {
  const [command, ...args] = JSON.parse(process.env.COMMAND);
  const host = spawn(command, args, { env: { ...process.env, IS_HOST: '1' }, stdio: ['ignore', 'pipe', 'inherit'] });
  try {
    await once(host.stdout, 'data');
    // With another port, only the socket in the directory reaches the host, as from another container.
    const locks = await embed({ ...options, port: process.platform === 'linux' ? port + 10 : port });
    const held = await locks.acquire('held');
    assert.equal((await locks.cluster.status()).isHost, false);
    assert.match(await locks.cluster.metrics(), /^lockd_raft_is_leader 1$/m);
    host.kill('SIGKILL');
    await once(host, 'exit');
    assert.ok((await locks.withLock('other', (lock) => lock.token)) > held.token);
    assert.ok(held.held && (await locks.cluster.status()).isHost);
    await held.release();
    await locks.close();
    assert.ok(!existsSync(`${options.dataDir}/socket`));
  } finally {
    host.kill('SIGKILL');
  }
}

async function checkSecret() {
  const [one, two, wrong] = ['1', '2', '3'].map((digit) => digit.repeat(32));
  const address = (offset) => ({ host: '127.0.0.1', port: port + offset });
  const initialCluster = new Map([1, 2].map((n) => [`n${n}`, `127.0.0.1:${port + 2 + n}`]));
  const start = (n, secret) =>
    createNode({
      name: `n${n}`,
      dataDir: `${dataDir}/n${n}`,
      listenClient: address(n),
      listenPeer: address(2 + n),
      initialCluster,
      secret,
    });
  // As in the middle of a secret rotation, the nodes sign with different secrets.
  const nodes = await Promise.all([start(1, [one, two]), start(2, [two, one])]);
  const endpoints = [`localhost:${port + 1}`, nodes[1].clientUrl];
  const client = await connect({ endpoints, secret: [two, one], connectTimeout: '60s' });
  await client.withLock('name', () => {});
  await client.close();

  const atFirst = { endpoints: [nodes[0].clientUrl], connectTimeout: '6s' };
  await assert.rejects(connect({ ...atFirst, secret: wrong }), /another secret/);
  await assert.rejects(connect({ ...atFirst, secret: [wrong, one] }), { code: 'LOCKD_UNAUTHORIZED' });
  await assert.rejects(connect({ ...atFirst, tls: { rejectUnauthorized: false } }), { code: 'LOCKD_UNAUTHORIZED' });
  assert.equal(await statusWithoutCertificate(port + 1, '/livez'), 200);
  assert.equal(await statusWithoutCertificate(port + 1, '/'), 403);
  await assert.rejects(statusWithoutCertificate(port + 3, '/'));
  await Promise.all(nodes.map((node) => node.stop()));
}

/** Checks that a node accepts a key file in which other PEM blocks precede the key. */
async function checkKeyFiles() {
  const [cert, key] = [`${dataDir}/cert.pem`, `${dataDir}/key.pem`];
  execFileSync('openssl', ['ecparam', '-genkey', '-name', 'prime256v1', '-out', key]);
  execFileSync('openssl', ['req', '-new', '-x509', '-key', key, '-subj', '/CN=node', '-out', cert]);
  writeFileSync(key, `Bag Attributes\n${readFileSync(cert, 'utf8')}${readFileSync(key, 'utf8')}`);
  const node = await createNode({
    name: 'n1',
    dataDir: `${dataDir}/key-files`,
    listenClient: { host: '127.0.0.1', port: port + 1 },
    listenPeer: { host: '127.0.0.1', port: port + 3 },
    initialCluster: new Map([['n1', `127.0.0.1:${port + 3}`]]),
    clientTls: { cert, key },
  });
  assert.equal(await statusWithoutCertificate(port + 1, '/livez'), 200);
  await node.stop();
}

/**
 * Checks embedded instances on five ports: `lockd init`, the exit of the first voter, a wrong secret, and DNS
 * discovery.
 */
async function checkCluster() {
  const secret = '1'.repeat(32);
  const portOf = (n) => port + 5 + n;
  const peers = [0, 1, 2].map((n) => `127.0.0.1:${portOf(n)}`);
  const start = (n, more) => embed({ peers, secret, port: portOf(n), dataDir: `${dataDir}/instance${n}`, ...more });
  const founder = await start(0, { peers: 'dns:localhost' });
  await until(founder, ({ reason }) => reason.includes('lockd init --peers dns:localhost'));
  await founder.cluster.init();
  const others = await Promise.all([start(1), start(2), start(3, { peers: async () => peers })]);
  for (const each of others) assert.equal(await each.cluster.settled(), 'ready');
  assert.match(await others[0].cluster.metrics(), /^lockd_instance_has_leader /m);
  const held = await others[0].acquire('held');
  await founder.close();
  assert.ok((await others[1].withLock('other', (lock) => lock.token)) > held.token);
  assert.equal(await others[2].tryLock('held'), undefined);
  await until(others[0], ({ node }) => node?.members.filter(({ role }) => role === 'voter').length === 3);
  assert.ok(held.held);
  await held.release();

  const stranger = await start(4, { secret: '2'.repeat(32) });
  await until(stranger, ({ reason }) => reason.includes('another secret'));
  await assert.rejects(start(1, { dataDir: `${dataDir}/same-port` }), { code: 'listen' });
  await Promise.all([stranger, ...others].map((each) => each.close({ handover: 0 })));
}

async function until(locks, isExpected) {
  for (let attempt = 1; ; attempt++) {
    const status = await locks.cluster.status();
    if (isExpected(status)) return;
    assert.ok(attempt < 300, JSON.stringify(status));
    await pause(100);
  }
}

function statusWithoutCertificate(to, path) {
  return new Promise((resolve, reject) => {
    const request = { host: '127.0.0.1', port: to, path, rejectUnauthorized: false, agent: false };
    get(request, (response) => resolve(response.resume().statusCode)).on('error', reject);
  });
}
