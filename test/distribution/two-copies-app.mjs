// Its arguments are the options of `embed`, and the URLs of two copies of lockd. The first creates the instance.
import assert from 'node:assert/strict';

/** No other instance could take the vote. */
const ALONE = { handover: 0 };

const [json, ...urls] = process.argv.slice(2);
const options = JSON.parse(json);
const [one, other] = await Promise.all(urls.map((url) => import(url)));

const first = await one.embed(options);
const second = await other.embed(options);
if (options.peers !== 'this-machine') await second.cluster.init();

const earlier = await first.acquire('a', { wait: '2m' });
await second.withLock('b', { wait: '2m' }, () => {});
assert.equal(await second.tryLock('a'), undefined);
await assert.rejects(second.acquire('a', { wait: 50 }), one.LockdError);
for (const client of [first, second]) {
  assert.equal(await client.cluster.settled(), 'ready');
  assert.equal((await client.cluster.status()).isHost, true);
}

// The instance outlives the client that created it.
await earlier.release();
await first.close();
await second.withLock('a', { wait: '2m' }, ({ token }) => assert.ok(token > earlier.token));
await second.cluster.leave(ALONE);
await second.close(ALONE);

// The other copy has freed the directory and the port.
const third = await other.embed(options);
await third.withLock('a', { wait: '2m' }, ({ token }) => assert.ok(token > earlier.token));
await third.close(ALONE);
process.stdout.write('finished\n');
