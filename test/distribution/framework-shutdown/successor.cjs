// The instance that replaces a whole application. It can finish the batch only if it has been handed the vote.
const { embed } = require('lockd');
const { scheduleBatch } = require('./whole-work.cjs');
const work = require('./work.cjs');

async function main() {
  const locks = await embed({ peers: process.env.LOCKD_PEERS, secret: process.env.LOCKD_SECRET, ...work.place });
  scheduleBatch(locks, (id) => work.report('charged', { id }));
  process.on('SIGUSR2', () => void locks.withLock('alone', () => work.report('granted')));
  work.report(await locks.cluster.settled());
}
void main();
