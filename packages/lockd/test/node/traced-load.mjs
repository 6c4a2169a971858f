// A process that calls embed() or connect(), and then makes the calls that its input names, one kind for each line. Its
// arguments are the URL of `lockd`, and the options.
import { randomUUID } from 'node:crypto';
import { createInterface } from 'node:readline';

const CALLERS = 256;

const [lockd, json] = process.argv.slice(2);
const load = (entry) => import(new URL(lockd.replace(/index(?=\.\w+$)/, entry)).href);
// The sessions must outlast a busy machine.
const options = { ...JSON.parse(json), sessionTtl: '2m', requestTimeout: '1m', releaseTimeout: '1m' };
const locks = await ('peers' in options
  ? (await load('index')).embed(options)
  : (await load('client')).connect(options));
const redis = (await load('redis')).redisForLocks(locks);
const [semaphore, limiter] = [locks.semaphore('permits', { limit: 300 }), locks.limiter('api', { concurrency: 300 })];
const nothing = async () => {};

const KINDS = {
  withLock: (name) => locks.withLock(name, nothing),
  maxHold: (name) => locks.withLock(name, { maxHold: '1m' }, async ({ signal }) => signal.aborted),
  shared: () => locks.withLock('shared', { mode: 'shared' }, nothing),
  withAll: (name) => locks.withAll([`${name}:a`, `${name}:b`], nothing),
  withPermit: () => semaphore.withPermit(nothing),
  once: () => locks.once(randomUUID(), { key: 'key', keep: '20s' }, nothing),
  keyed: async (name) => locks.keyed.release(name, (await locks.keyed.acquire(name, { lease: '1m' })).key),
  redis: (name) => redis.set(name, randomUUID(), 'PX', 60_000, 'NX').then(() => redis.del(name)),
  limiter: () => limiter.run(nothing),
  inspect: (name) => locks.inspect(name),
};

const report = (event) => process.stdout.write(`${JSON.stringify({ event })}\n`);
await locks.withLock(randomUUID(), { wait: '2m' }, nothing);
report('ready');
for await (const line of createInterface({ input: process.stdin })) {
  const { kind, count } = JSON.parse(line);
  let left = count;
  const caller = async (_, at) => {
    while (left-- > 0) await KINDS[kind](`${kind}:${at}`);
  };
  await Promise.all(Array.from({ length: CALLERS }, caller));
  report(kind);
}
