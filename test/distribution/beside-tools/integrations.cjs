// Checks how a client of embed() reports to its application: through `log`, `tracer` and `cluster.metrics()`.
const assert = require('node:assert/strict');

/** Resolves to a client, with one check for while it is open, and another for after its `close()`. */
module.exports = async function embedObserved(embed, options) {
  const warnings = [];
  const spans = [];
  const log = { debug() {}, info() {}, error() {}, warn: (text, fields) => warnings.push(`${fields?.code} ${text}`) };
  const startSpan = (name) => ({ setAttribute() {}, setStatus() {}, end: () => spans.push(name) });
  const tracer = { startSpan, startActiveSpan: (name, _options, run) => run(startSpan(name)) };
  const locks = await embed({ ...options, log, tracer });
  const countLogged = (step) => {
    // Such a key causes a warning at once. Without `keep`, the call then rejects.
    const key = `[object ${step.replaceAll(/\W/g, '')}${options.port}]`;
    locks.once('job', { key }, () => {}).catch(() => {});
    return warnings.filter((line) => line.startsWith('LOCKD_INVALID ') && line.includes(key)).length;
  };

  async function checkOpen(step, metric = 'lockd_raft_is_leader 1') {
    assert.equal(countLogged(step), 1);
    assert.ok((await locks.cluster.metrics()).includes(`\n${metric}\n`));
    spans.length = 0;
    const job = locks.schedule('yearly', '@yearly', { timeZone: 'UTC' }, () =>
      locks.semaphore(`permits ${options.port}`, { limit: 1 }).withPermit({ wait: '60s' }, checkTransaction),
    );
    await job.runNow();
    await job.stop();
    await locks.election('leader').run({ metadata: { step } }, (term) => term.release());
    assert.deepEqual(spans, ['lockd wait', 'lockd run yearly']);
  }

  async function checkClosed() {
    spans.length = 0;
    await assert.rejects(locks.semaphore('permits', { limit: 1 }).withPermit({}, checkTransaction), {
      code: 'LOCKD_CLOSED',
    });
    assert.deepEqual([countLogged('closed'), await locks.cluster.metrics(), spans], [0, '', ['lockd wait']]);
  }

  return { locks, checkOpen, checkClosed };
};

/** Runs only if the test has passed a database, because some of the tools break pg itself. */
async function checkTransaction(lock) {
  const host = process.env.TEST_DATABASE_SOCKET;
  if (host === undefined) return;
  const pool = new (require('pg').Pool)({ host, port: 5432, user: 'postgres', database: 'postgres' });
  const fence = require('lockd/fencing').sqlFence('postgresql', { table: `fences_${lock.token}` });
  await pool.query(fence.createTable);
  const select = (db) => db.query('SELECT 1');
  assert.equal((await fence.transaction(pool, lock, select)).rowCount, 1);
  await assert.rejects(fence.transaction(pool, { ...lock.toJSON(), token: 1 }, select), { code: 'LOCKD_STALE_TOKEN' });
  await pool.end();
}
