import assert from 'node:assert/strict';
import { embed } from 'lockd';

const [role, options] = process.argv.slice(2);
process.on('disconnect', () => process.exit());
const locks = await embed({ ...JSON.parse(options), requestTimeout: '60s' });
if (role === 'host') {
  process.send('hosting');
} else {
  await locks.withLock('free', { wait: '60s' }, () => {});
  assert.equal((await locks.tryAcquire('held')).ok, false);
  await locks.close();
  process.disconnect();
}
