// An application for PM2. One of its processes runs a job, whose child process lasts into that process's shutdown.
const { spawn } = require('node:child_process');
const events = require('node:events');
const { appendFileSync } = require('node:fs');
const { embed } = require('lockd');

const record = (line) => appendFileSync(`${process.env.PM2_HOME}/history`, `${line}\n`);

async function main() {
  const locks = await embed({ peers: 'this-machine', port: process.env.LOCKS_PORT });
  let child;
  process.on('SIGINT', () => {
    void locks.close({ drain: '20s' }).then(() => process.exit());
    // PM2 signals a process's children before the process itself.
    child?.stdin.end();
  });
  await locks.cluster.settled();
  process.send('ready');
  await locks.once('dump', { key: '1', keep: '1d', wait: Infinity }, async () => {
    child = spawn('cat');
    record('started');
    const [code, signal] = await events.once(child, 'exit');
    record(`ended with ${signal ?? code}`);
  });
}

main().catch((error) => {
  if (error.code !== 'LOCKD_CLOSED') throw error;
});
