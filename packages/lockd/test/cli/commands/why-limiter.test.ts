import { expect, onTestFinished, test } from 'vitest';
import { why } from '../../../src/cli/commands/why.ts';
import { TestCluster } from '../../../src/testing/test-cluster.ts';
import { simulatedCli } from '../../support/simulated-cli.ts';

const forever = (): Promise<never> => new Promise(() => {});

async function setUp() {
  const cli = simulatedCli();
  const { cluster } = await TestCluster.open(undefined, cli.tap);
  onTestFinished(() => cluster.close());
  const run = cli.attach(cluster, await cluster.connect());
  const connect = (app: string) => cluster.connect({ metadata: { app }, onReleaseError: () => {} });
  return {
    cluster,
    one: await connect('one'),
    two: await connect('two'),
    whyOf: (name: string) => run(why, name),
    /** Starts calls without waiting for them to finish. */
    start: async (count: number, call: () => Promise<unknown>): Promise<void> => {
      for (let made = 0; made < count; made++) call().catch(() => {});
      await cluster.advance(1);
    },
  };
}

test.each([
  [{ concurrency: 2 }, 'a concurrency of 2', 'concurrency'],
  [{ concurrency: 2, rate: 9, per: '100ms' }, 'a concurrency of 2 and a rate of 9 per 100 ms', 'concurrency'],
  [{ concurrency: 9, rate: 2, per: '150s' }, 'a concurrency of 9 and a rate of 2 per 150 s', 'rate'],
  [{ rate: 2, per: '1h' }, 'a rate of 2 per 1 h', 'rate'],
] as const)('lockd why names the limit that the calls of a limiter with %j wait for', async (limits, all, awaited) => {
  const { one, start, whyOf } = await setUp();
  await start(4, () => one.limiter('payments', limits).run({ group: 'acme' }, forever));
  const text = await whyOf('payments');
  expect(text).toContain(`is a limiter with ${all}.\nCalls of 1 instance wait for the ${awaited}.`);
  expect(text).toContain('group=acme');
  expect(text).not.toMatch(/lockd\.|election|100000/);
});

test.each([
  [{ concurrency: 3 }, forever, 'a concurrency of 3.'],
  [{ rate: 3, per: '1m' }, () => {}, 'a rate of 3 per 1 min.'],
  [{ rate: 3, per: '10s' }, () => {}, 'a rate of 3 per 10 s.'],
  [{ rates: { tokens: { rate: 2e6, per: '1d', defaultCost: 200 } } }, () => {}, 'tokens of at least 10,000 per 24 h.'],
] as const)('after three calls of a limiter with %j, no call is waiting', async (limits, body, text) => {
  const { cluster, one, start, whyOf } = await setUp();
  await start(3, () => one.limiter('api', limits).run(body));
  await cluster.advance('3s');
  expect(await whyOf('api')).toContain(`${text} The cluster stores a limit only while it is in use`);
  expect(await whyOf('api')).toContain('No call is waiting.');
});

test('lockd why lists the waiting instances, with the oldest call of any group, and omits a crashed one', async () => {
  const { cluster, one, two, start, whyOf } = await setUp();
  const limits = { rate: 3, per: '1m' } as const;
  await start(300, () => one.limiter('api', limits).run({ group: 'big' }, () => {}));
  await cluster.advance('5m');
  for (let group = 0; group < 9; group++)
    await start(1, () => one.limiter('api', limits).run({ group: `${group}` }, () => {}));
  await cluster.advance('90s');
  await start(1, () => two.limiter('api', limits).run(() => {}));
  await cluster.advance('10s');
  const text = await whyOf('api');
  expect(text).toMatch(/Calls of 2 instances wait for the rate\. The oldest has waited for at least [67] min\./);
  expect(text).toMatch(
    new RegExp(
      `app=one.* had ${one.limiter('api', limits).backlog} waiting \\d+ s ago, the oldest for at least [67] min`,
    ),
  );
  expect(text).toMatch(/app=two.* has 1 or more waiting, the oldest for at least \d+ s/);
  void cluster.crash(one);
  await cluster.advance('1s');
  expect(await whyOf('api')).toContain('Calls of 1 instance wait');
});

test('lockd why steadily names the rate that a backlog waits for', async () => {
  const { cluster, one, start, whyOf } = await setUp();
  const limiter = one.limiter('api', { concurrency: 5, rate: 10, per: '1s', maxHold: '3s' });
  await start(100, () => limiter.run(() => cluster.sleep(100)));
  await cluster.advance(200);
  for (let reading = 0; reading < 20; reading++) {
    await cluster.advance(137);
    const text = await whyOf('api');
    expect(text).toMatch(/Calls of 1 instance wait for the (rate|concurrency, and the rate is used up too)\./);
    expect(text).not.toMatch(/requests? (is|are) waiting|backlog=/);
  }
});

test('lockd why gives the age of a backlog whose calls have timed out since', async () => {
  const { cluster, one, whyOf } = await setUp();
  const limiter = one.limiter('api', { rate: 3, per: '1h' });
  for (const [count, wait] of [
    [4, '1d'],
    [300, '5s'],
  ] as const)
    for (let made = 0; made < count; made++) limiter.run({ wait }, () => {}).catch(() => {});
  await cluster.advance('1m');
  expect(limiter.backlog).toBe(1);
  expect(await whyOf('api')).toMatch(/had 301 waiting [56]\d s ago.*\n.*calls may have come or gone since/);
});

test('lockd why names the concurrency if no call waits for a used-up rate', async () => {
  const { one, start, whyOf } = await setUp();
  const limiter = one.limiter('api', { concurrency: 1, rates: { tokens: { rate: 100, per: '1h' } } });
  await limiter.run({ cost: { tokens: 100 } }, () => {});
  await start(5, () => limiter.run({ cost: { tokens: 0 } }, forever));
  expect(await whyOf('api')).toContain('wait for the concurrency, and the rate tokens is used up too.');
});

test('lockd why shows a backlog that was reported before a pause', async () => {
  const { cluster, one, start, whyOf } = await setUp();
  const limiter = one.limiter('api', { rate: 2, per: '5s' });
  await start(50, () => limiter.run(() => {}));
  await cluster.advance(1500);
  await limiter.pause('10m');
  await cluster.advance('30s');
  expect(limiter.backlog).toBe(48);
  const text = await whyOf('api');
  expect(text).toMatch(/app=one.* had 48 waiting [23]\d s ago\.\n.*limiter\.backlog/);
  expect(text).toContain('The cluster cannot tell whether such a call is running');
});

test('a paused limiter shows all its limits, and waiting calls only if there are some', async () => {
  const { cluster, one, two, start, whyOf } = await setUp();
  const limits = {
    concurrency: 4,
    rate: 5,
    per: '1s',
    rates: { tokens: { rate: 2e6, per: '1m', defaultCost: 1 } },
  } as const;
  await one.limiter('api', limits).pause('10m');
  expect((await whyOf('api')).split('\n')).toEqual([
    'api is a limiter with a concurrency of 4, a rate of 5 per 1 s and the rate tokens of 2,000,000 per 1 min.',
    'An instance has paused it, for up to 10 min.',
    'No call is waiting.',
    '',
  ]);
  await start(500, () => two.limiter('api', limits).run(() => {}));
  await cluster.advance('1m');
  expect(await whyOf('api')).toMatch(/Calls of 1 instance wait for the end of the pause\. The oldest .* [56]\d s\./);
});

test('neither a call that runs in a pause nor an excess counts as a waiting call', async () => {
  const { cluster, one, start, whyOf } = await setUp();
  const limiter = one.limiter('api', { rates: { tokens: { rate: 100, per: '1h' } } });
  await start(1, () => limiter.run({ cost: { tokens: 10 } }, forever));
  await start(1, () => limiter.run({ cost: { tokens: 80 } }, ({ setCost }) => setCost({ tokens: 150 })));
  await cluster.advance('3s');
  expect(await whyOf('api')).toContain('A cost above its estimate waits for the rate tokens');
  await limiter.pause('1m');
  expect(await whyOf('api')).toContain('1 call has a permit from before the pause');
  expect(await whyOf('api')).not.toContain('Calls of');
});

test.each([
  [
    'api',
    /^api is a limiter.*\nNo call is waiting.\nRecent starts have used 100 % of the rate and 100 % of the rate tokens/,
  ],
  ['api/rate', /^api\/rate has the recent starts of the limiter api.\napi is a limiter/],
  ['api/rate/tokens', /^api\/rate\/tokens has the recent starts for tokens of the limiter api/],
  ['api/lockd:pause', /^api\/lockd:pause has the pauses of the limiter api/],
])('lockd why %s explains a limiter between its calls', async (name, text) => {
  const { cluster, one, whyOf } = await setUp();
  const limiter = one.limiter('api', { rate: 1, per: '1h', rates: { tokens: { rate: 2e6, per: '1d' } } });
  await limiter.run({ cost: { tokens: 2e6 } }, () => {});
  await cluster.advance('3s');
  expect(await whyOf(name)).toMatch(text);
  await limiter.pause('10m');
  const paused = await whyOf(name);
  expect(paused).toContain('An instance has paused it, for up to 10 min');
  expect(paused).not.toMatch(/--force|is free/);
});

test('lockd why does not take a lock with the name of a rate for a limiter', async () => {
  const { one, start, whyOf } = await setUp();
  await start(1, () => one.withLock('euro/rate', { minHold: '1h' }, () => {}));
  expect(`${await whyOf('euro')}${await whyOf('euro/rate')}`).not.toContain('limiter');
});
