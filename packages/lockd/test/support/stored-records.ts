/**
 * The names, keys and labels that the SDK stores in the cluster. Instances of different releases read these from each
 * other, so they are spelled out here, and nothing is imported from the code that writes or parses them.
 */
import type { LockClient, Tick } from '@lockd/client';
import { vi } from 'vitest';
import type { testCluster as TestCluster } from '../../src/testing/index.ts';

const TICK = '2027-03-01T03:00:00.000Z';

/** `TOKEN` stands for a fencing token. Keys are newest first. */
export const STORED_RECORDS: Readonly<Record<string, unknown>> = {
  'a running tick: bill': {
    labels: { 'lockd.schedule': 'tick', 'lockd.maxHold': '30000' },
    keys: [
      '2027-03-01T03:00:00.000Z started attempt=1 next=2027-03-02T03:00:00.000Z',
      'lockd:schedule exists next=2027-03-01T03:00:00.000Z nameLength=4 pattern=0 3 * * * UTC',
    ],
  },
  'a failed tick: bill': {
    keys: [
      'lockd:schedule exists next=2027-03-02T03:00:00.000Z ended=2027-03-01T03:00:00.000Z attempt=1 ms=2000 failing=2027-03-01T03:00:00.000Z error=AggregateError code=E402 nameLength=4 each=charge/ended/1/1/2/1803870000000/TOKEN pattern=0 3 * * * UTC',
      '2027-03-01T03:00:00.000Z',
      '2027-03-01T03:00:00.000Z failed',
      '2027-03-01T03:00:00.000Z started attempt=1 next=2027-03-02T03:00:00.000Z',
    ],
  },
  'a finished item: bill/each/charge/6': { keys: ['march'] },
  'the failed items: bill/lockd:unfinished/2027-03-01T03:00:00.000Z': {
    keys: [
      '["run",TOKEN,1803956400000,1807326000000,true,"AggregateError","E402",["e4739b95"]]',
      '["items",TOKEN,"charge","91c2e4739b95",false,true,"Error","E402",1,["7"]]',
    ],
  },
  'the first tick of a key: bill/lockd:first-tick/91c2e4739b95': { keys: ['1803870000000'] },
  'the request for a forced rerun that fails: lockd:rerun-requests': {
    keys: ['["bill",1803870000000,TOKEN,1803870005500,true]'],
  },
  'the progress of a forced rerun that fails: bill/lockd:rerun/TOKEN': {
    keys: ['["failed",1803870006500,0,TOKEN,"AggregateError","E402"]', '["running",1803870005500,0,TOKEN]'],
  },
  'the request for a rerun that succeeds: lockd:rerun-requests': {
    keys: ['["bill",1803870000000,TOKEN,1803870006500,false]'],
  },
  'the progress of a rerun that succeeds: bill/lockd:rerun/TOKEN': {
    keys: ['["succeeded",1803870007500,0,TOKEN]', '["running",1803870006500,0,TOKEN]'],
  },
  'the later success: bill/lockd:made-up/2027-03-01T03:00:00.000Z': { keys: ['succeeded'] },
  'failed items that a later tick has run: often/lockd:unfinished/2027-03-01T03:00:00.000Z': {
    keys: [
      '["replaced","91c2e4739b95"]',
      '["sealed",0]',
      '["run",TOKEN,1803870060000,1807326000000,true,"AggregateError","E402",["e4739b95"]]',
      '["items",TOKEN,"charge","91c2e4739b95",false,true,"Error","E402",1,["7"]]',
    ],
  },
  'a paused schedule after a rerun: bill': {
    keys: [
      'lockd:schedule paused until=2027-03-01T04:01:07.500Z since=2027-03-01T03:01:07.500Z',
      'lockd:schedule exists next=2027-03-02T03:00:00.000Z ended=2027-03-01T03:00:00.000Z attempt=1 ms=2000 succeeded=2027-03-01T03:00:00.000Z nameLength=4 each=charge/ended/2/0/2/1803870000000/TOKEN pattern=0 3 * * * UTC',
      'lockd:schedule ran-now tick=2027-03-01T03:00:00.000Z ms=1000',
      '2027-03-01T03:00:00.000Z',
      '2027-03-01T03:00:00.000Z failed',
      '2027-03-01T03:00:00.000Z started attempt=1 next=2027-03-02T03:00:00.000Z',
    ],
  },
  'the resume: bill/lockd:resumed': { keys: ['until=1803873667500 resumed=1803870067500'] },
  'a member of a spread: sync': { labels: { 'lockd.spread': '1/1xo0o11' } },
  'an item of a spread: sync/a/b': { labels: { 'lockd.item': '2' } },
  'a leader: leader': { labels: { 'lockd.election': '' } },
  'a call of a limiter: api': { labels: { 'lockd.limiter': '5/10000ms' }, limit: 100000 },
  'the rate of a limiter: api/rate': { labels: { 'lockd.rate': '5/10000ms' }, limit: 5 },
  'a named rate of a limiter: api/rate/tokens': { labels: { 'lockd.rate': '50000/3600000ms' }, limit: 10000 },
  'the pause of a limiter: api/lockd:pause': { reservationCount: 1, limit: 100000 },
};

/** Creates every kind of record with the SDK of `testCluster`, and returns them in the form of `STORED_RECORDS`. */
export async function storeRecords(testCluster: typeof TestCluster): Promise<Record<string, unknown>> {
  vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  await using cluster = await testCluster({ startDate: new Date(Date.parse(TICK) - 3000) });
  const locks = await cluster.connect({ prefix: 'app/', identity: false, sessionTtl: '1h' });
  const reader = await cluster.connect({ sessionTtl: '1h' });
  const stored: Record<string, unknown> = {};
  const read = async (what: string, name: string): Promise<void> => {
    stored[`${what}: ${withPlaceholders(name)}`] = await textsOf(reader, `app/${name}`);
  };

  let broken = 7;
  const step = { id: String, key: 'march', keep: '40d', retry: { attempts: 2, shouldRetry: () => false } } as const;
  const charge = async (item: number): Promise<void> => {
    await cluster.sleep('1s');
    if (item === broken) throw Object.assign(new Error('declined'), { code: 'E402' });
  };
  const bill = ({ each }: Tick) => each('charge', [6, 7], step, charge);
  const options = { timeZone: 'UTC', maxHold: '30s', onError: () => {} } as const;
  locks.schedule('bill', '0 3 * * *', options, bill);
  locks.schedule('often', '* * * * *', options, bill);
  await cluster.advance('3500ms');
  await read('a running tick', 'bill');
  await cluster.advance('5s');
  await read('a failed tick', 'bill');
  await read('a finished item', 'bill/each/charge/6');
  await read('the failed items', `bill/lockd:unfinished/${TICK}`);
  await read('the first tick of a key', 'bill/lockd:first-tick/91c2e4739b95');

  const rerun = async (what: string, force: boolean): Promise<void> => {
    await cluster.advanceUntil(locks.rerunSchedule('bill', { force, wait: '1m' }));
    await read(`the request for ${what}`, 'lockd:rerun-requests');
    const [request] = (await reader.inspect('app/lockd:rerun-requests')).completions ?? [];
    await read(`the progress of ${what}`, `bill/lockd:rerun/${JSON.parse(request!.key)[2]}`);
  };
  await rerun('a forced rerun that fails', true);
  broken = 0;
  await rerun('a rerun that succeeds', false);
  await read('the later success', `bill/lockd:made-up/${TICK}`);
  await cluster.advance('1m');
  await read('failed items that a later tick has run', `often/lockd:unfinished/${TICK}`);

  await cluster.advanceUntil(locks.pauseSchedule('bill', { for: '1h' }));
  await read('a paused schedule after a rerun', 'bill');
  await cluster.advanceUntil(locks.resumeSchedule('bill'));
  await read('the resume', 'bill/lockd:resumed');

  const untilAborted = ({ signal }: { signal: AbortSignal }) =>
    new Promise((resolve) => signal.addEventListener('abort', resolve));
  locks.spread('sync', { items: ['a/b'] }, (_, term) => untilAborted(term));
  locks
    .election('leader')
    .run(untilAborted)
    .catch(() => {});
  const limiter = locks.limiter('api', { rate: 5, per: '10s', rates: { tokens: { rate: 50_000, per: '1h' } } });
  const call = limiter.run({ cost: { tokens: 5 } }, () => cluster.sleep('3s'));
  await cluster.advance('2s');
  await read('a member of a spread', 'sync');
  await read('an item of a spread', 'sync/a/b');
  await read('a leader', 'leader');
  await read('a call of a limiter', 'api');
  await read('the rate of a limiter', 'api/rate');
  await read('a named rate of a limiter', 'api/rate/tokens');
  await cluster.advanceUntil(Promise.all([call, limiter.pause('1m')]));
  const { reservationCount, limit } = await reader.inspect('app/api/lockd:pause');
  stored['the pause of a limiter: api/lockd:pause'] = { reservationCount, limit };
  return stored;
}

async function textsOf(reader: LockClient, name: string): Promise<unknown> {
  const { holders, completions = [], latch, limit } = await reader.inspect(name);
  const labels = holders[0]?.metadata;
  const keys = [...completions.map(({ key }) => key), ...(latch?.keys ?? [])].map(withPlaceholders);
  return { ...(labels && { labels }), ...(limit && { limit }), ...(keys.length > 0 && { keys }) };
}

/** Fencing tokens depend on the number of log entries. No other field has two to six digits. */
function withPlaceholders(text: string): string {
  return text.replace(/(?<=[,/])\d{2,6}(?=[,/\] ]|$)/g, 'TOKEN');
}
