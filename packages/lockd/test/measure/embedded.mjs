/**
 * Measures acquire and release cycles per second in an application that hosts the leader, by thread and transport.
 * `npm run setup && node packages/lockd/test/measure/embedded.mjs [ROUNDS]`
 * It runs two three-node clusters, each with one node in the application and two in separate processes. Each round
 * measures every variant once. Compare cycles per second and CPU time per cycle only within a round.
 */
import { execFile, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { connect } from '@lockd/client';
import { createNode } from 'lockd';

const ROUND_MS = 1500;
const LOCKD = fileURLToPath(new URL('../../bin/lockd.js', import.meta.url));
const THREADS = ['caller', 'own'];
const WAYS = ['WebSocket', 'local'];

if (process.send === undefined) await measure(Number(process.argv[2] ?? 9));
else await application();

async function application() {
  const [[configuration, thread]] = await once(process, 'message');
  const node = await createNode(configuration, { thread });
  const round = async (way, workers) => {
    const options = way === 'local' ? { transport: node.localTransport() } : { endpoints: [node.clientUrl] };
    const client = await connect(options);
    let cycles = 0;
    const startMs = performance.now();
    const startCpu = process.cpuUsage();
    const work = async (_, worker) => {
      for (; performance.now() < startMs + ROUND_MS; cycles++) await client.withLock(`name ${worker}`, () => {});
    };
    await Promise.all(Array.from({ length: workers }, work));
    const { user, system } = process.cpuUsage(startCpu);
    process.send([(cycles * 1000) / (performance.now() - startMs), (user + system) / cycles]);
    await client.close();
  };
  process.on('message', ([way, workers]) => void round(way, workers));
  process.send('ready');
}

async function measure(rounds) {
  const directory = mkdtempSync(join(tmpdir(), 'lockd-measure-'));
  const children = [];
  const applications = {};
  for (const thread of THREADS) applications[thread] = await startCluster(join(directory, thread), thread, children);
  for (const workers of [1, 64]) {
    const found = {};
    for (let round = -1; round < rounds; round++) {
      const ofRound = {};
      for (const thread of THREADS) {
        for (const way of WAYS) {
          applications[thread].send([way, workers]);
          const [measured] = await once(applications[thread], 'message');
          ofRound[`thread: ${thread}, ${way}`] = measured;
        }
      }
      // The first one warms up.
      if (round < 0) continue;
      const [base] = Object.values(ofRound);
      for (const [name, [rate, cpuUs]] of Object.entries(ofRound)) {
        found[name] ??= [];
        found[name].push([rate, rate / base[0], cpuUs, cpuUs / base[1]]);
      }
    }
    for (const [name, results] of Object.entries(found)) {
      const [rate, ofRate, cpuUs, ofCpu] = [0, 1, 2, 3].map((column) => {
        const sorted = results.map((result) => result[column]).sort((a, b) => a - b);
        const [low, middle, high] = [sorted[rounds >> 2], sorted[rounds >> 1], sorted[(3 * rounds) >> 2]];
        return column % 2 === 0
          ? middle.toFixed(0)
          : `x ${middle.toFixed(2)} (${low.toFixed(2)} to ${high.toFixed(2)})`;
      });
      process.stdout.write(`${workers} workers, ${name}: ${rate}/s ${ofRate}, CPU ${cpuUs} us ${ofCpu}\n`);
    }
  }
  for (const child of children) child.kill('SIGKILL');
  rmSync(directory, { recursive: true, force: true });
}

/** The cluster's first node runs in an application, and is the leader. */
async function startCluster(directory, thread, children) {
  const ports = await freePorts(6);
  const names = ['n1', 'n2', 'n3'];
  const initialCluster = new Map(names.map((name, place) => [name, `127.0.0.1:${ports[place]}`]));
  const list = [...initialCluster].map((member) => member.join('=')).join(',');
  for (const place of [1, 2]) {
    const addresses = [
      '--listen-client',
      `127.0.0.1:${ports[place + 3]}`,
      '--listen-peer',
      `127.0.0.1:${ports[place]}`,
    ];
    const flags = ['--name', names[place], '--data-dir', join(directory, names[place]), '--initial-cluster', list];
    children.push(spawn(process.execPath, [LOCKD, 'start', ...flags, ...addresses], { stdio: 'ignore' }));
  }
  const application = fork(fileURLToPath(import.meta.url), { serialization: 'advanced' });
  children.push(application);
  const listen = (port) => ({ host: '127.0.0.1', port });
  const addresses = { listenClient: listen(ports[3]), listenPeer: listen(ports[0]) };
  application.send([{ name: 'n1', dataDir: join(directory, 'n1'), initialCluster, ...addresses }, thread]);
  await once(application, 'message');
  const endpoint = `ws://127.0.0.1:${ports[3]}`;
  for (;;) {
    const transfer = [LOCKD, 'transfer-leader', 'n1', '--endpoints', endpoint];
    const hasMoved = await promisify(execFile)(process.execPath, transfer).then(
      () => true,
      () => false,
    );
    if (hasMoved) return application;
  }
}

async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => server.address().port);
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  return ports;
}
