// Runs embed() as a guest and then as the host, in a process that has one of the application's tools.
const assert = require('node:assert/strict');
const { fork } = require('node:child_process');
const events = require('node:events');
const path = require('node:path');
const embedObserved = require('./integrations.cjs');

const port = Number(process.env.PORT);
const secret = 's'.repeat(32);
const KINDS = [
  { peers: 'this-machine', port },
  { peers: [`127.0.0.1:${port + 1}`], port: port + 1, host: '127.0.0.1', secret },
].map((options) => ({ ...options, sessionTtl: '60s', dataDir: path.join(process.env.DATA_DIR, String(options.port)) }));

/** `advanceTime` moves the fake timers, if any. It is called while a lock is held. */
module.exports = async function scenario(embed, advanceTime = () => {}) {
  await Promise.all(KINDS.map((options) => takeOver(embed, options, advanceTime)));
};

async function takeOver(embed, options, advanceTime) {
  const host = startWithoutTools('host', options);
  await events.once(host, 'message');
  const visitor = await embed(options);
  if (options.secret !== undefined) await visitor.cluster.init();
  await visitor.withLock('other', { wait: '60s' }, () => {});
  await visitor.close();

  const { locks, checkOpen, checkClosed } = await embedObserved(embed, options);
  const held = await locks.acquire('held', { wait: '60s' });
  assert.equal((await locks.cluster.status()).isHost, false);
  await checkOpen('guest');
  advanceTime(1000);

  host.kill('SIGKILL');
  await events.once(host, 'exit');
  assert.ok((await locks.withLock('other', { wait: '60s' }, (lock) => lock.token)) > held.token);
  assert.equal((await locks.cluster.status()).isHost, true);
  await checkOpen('host');
  advanceTime(1000);
  const [exitCode] = await events.once(startWithoutTools('guest', options), 'exit');
  assert.equal(exitCode, 0);
  const ran = new Promise((resolve) => locks.schedule('job', '* * * * * *', resolve));
  advanceTime(1000);
  await ran;
  assert.ok(held.held);
  await held.release();
  await locks.close({ handover: 0 });
  await checkClosed();
}

function startWithoutTools(role, options) {
  const args = [role, JSON.stringify(options), process.env.OTHER_PACKAGE ?? 'lockd'];
  return fork(path.join(__dirname, 'other-process.mjs'), args, { env: {}, execArgv: [] });
}
