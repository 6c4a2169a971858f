import assert from 'node:assert/strict';

const [role, options, specifier = 'lockd'] = process.argv.slice(2);
const { embed } = await import(specifier);
process.on('disconnect', () => process.exit());
const locks = await embed({ ...JSON.parse(options), requestTimeout: '60s' });
if (role === 'host') {
  process.send('hosting');
} else {
  await locks.withLock('free', { wait: '60s' }, () => {});
  assert.equal(await locks.tryLock('held'), undefined);
  await locks.close();
  process.disconnect();
}
