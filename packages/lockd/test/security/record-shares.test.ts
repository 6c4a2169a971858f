import type { NodeStatus } from '@lockd/client/protocol';
import { tickKey } from '@lockd/client/schedule-format';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { recordName } from '../../src/lock-table/state/completions.ts';
import { TABLE_LIMITS } from '../../src/lock-table/state/limits.ts';
import { RecordTally } from '../../src/lock-table/state/record-tally.ts';
import { ShardedMap } from '../../src/lock-table/state/sharded-map.ts';
import type { Completion } from '../../src/lock-table/state/state.ts';
import { recordRefusal } from '../../src/requests/record-admission.ts';
import { RECENT_MS } from '../../src/requests/refusals.ts';
import { Credential } from '../../src/security/credential.ts';
import { statusFor } from '../../src/security/visible-status.ts';
import { AccessFixture, type Client, type Entries, kindOf, messageOf, ROOT } from './access-fixture.ts';

const KEEP_MS = 3_600_000;
const TEAMS = {
  billing: { use: 'billing/', quota: 100 },
  mail: { use: 'mail/' },
  search: { use: 'search/', quota: 100 },
};
const BUDGET = 400_000;

function fixtureAt(limit: 'memory' | 'count', entries: Entries = TEAMS, maxCompletions = 400): AccessFixture {
  const fixture = new AccessFixture(
    entries,
    undefined,
    limit === 'count' ? { ...TABLE_LIMITS, maxCompletions } : undefined,
  );
  if (limit === 'memory') fixture.budgets.set('n2', BUDGET);
  fixture.elect('n1');
  return fixture;
}

/** Acknowledges all earlier answers, as the SDK does. */
const operate = (client: Client, type: string, ...fields: unknown[]) =>
  client.send([type, client.session, ++client.seq, client.seq - 1, ...fields])[0];

/**
 * Runs a job, and returns the error message if it is refused. Asserts that a job that starts can record its completion.
 */
function runJob(client: Client, name: string, onceKey = `key ${client.session} ${client.seq}`): string | undefined {
  const answer = operate(client, 'acquire', name, 0, null, { onceKey });
  if (kindOf(answer) !== 'granted') return messageOf(answer);
  const handle = client.seq;
  expect(kindOf(operate(client, 'complete', handle, onceKey, KEEP_MS))).toBe('ok');
  operate(client, 'release', handle);
  return undefined;
}

function fill(client: Client, name: string): string | undefined {
  let refusal: string | undefined;
  for (let job = 0; job < 2000 && refusal === undefined; job++) refusal = runJob(client, name);
  return refusal;
}

const recordsIn = (fixture: AccessFixture, node = 'n1') =>
  Object.fromEntries(
    (fixture.node(node).requests.records.usage() ?? []).map((each) => [each.credential, each.records]),
  );

describe.each(['memory', 'count'] as const)('near the %s limit for completions and latches', (limit) => {
  test('when the storage for completed jobs is nearly full, the credential with the most is refused new jobs, and one with few is still served', () => {
    const fixture = fixtureAt(limit);
    const [billing, search] = [fixture.client('billing'), fixture.client('search', 'n2')];
    expect(fill(billing, 'billing/webhook')).toMatch(/for these names.* fewer records/);
    const latches = [1, 2, 3].map((number) => operate(billing, 'count-down', `billing/${number}`, 'a', KEEP_MS));
    expect(messageOf(latches.at(-1))).toContain('fewer records');
    expect(kindOf(operate(billing, 'acquire', 'billing/lock', 0))).toBe('granted');
    expect(fixture.node('n2').requests.records.conditions()).toMatchObject([
      { code: 'record-share', credential: 'billing' },
    ]);

    for (let job = 0; job < 10; job++) expect(runJob(search, 'search/index')).toBeUndefined();
    expect(runJob(search, 'search/nightly', tickKey(Date.UTC(2026, 0, 1), { type: 'finished' }))).toBeUndefined();
    for (const key of ['a', 'b'])
      expect(kindOf(operate(search, 'count-down', 'search/latch', key, KEEP_MS))).toBe('ok');
    for (let lock = 0; lock < 100; lock++)
      expect(kindOf(operate(search, 'acquire', `search/${lock}`, 0))).toBe('granted');
  });

  test('two credentials that store many completed job keys leave room for a third', { tags: 'thorough' }, () => {
    const fixture = fixtureAt(limit);
    const [billing, mail, search] = [fixture.client('billing'), fixture.client('mail'), fixture.client('search')];
    fill(billing, 'billing/webhook');
    expect(fill(mail, 'mail/send')).toContain('fewer records');
    expect(runJob(search, 'search/index')).toBeUndefined();
  });

  test('one credential’s burst of unfinished jobs leaves room for the jobs of other credentials', () => {
    const fixture = fixtureAt(limit);
    const [mail, search] = [fixture.client('mail'), fixture.client('search')];
    for (let burst = 0; burst < 8; burst++)
      mail.send(
        ...Array.from({ length: 100 }, (_, at) =>
          mail.operation('acquire', `mail/${burst}/${at}`, 0, null, { onceKey: 'k' }),
        ),
      );
    expect(mail.connection.all('error').length).toBeGreaterThan(0);
    expect(runJob(search, 'search/index')).toBeUndefined();
  });

  test('the credential with the most stored completed jobs is still refused new jobs after the node has loaded a snapshot', {
    tags: 'thorough',
  }, () => {
    const fixture = fixtureAt(limit);
    const billing = fixture.client('billing');
    fill(billing, 'billing/webhook');
    const before = recordsIn(fixture);
    const { table } = fixture.node('n1');
    const [reader, writer] = [table.beginSnapshot(), table.beginRestore()];
    for (let chunk = reader.next(); chunk !== undefined; chunk = reader.next()) writer.write(chunk);
    writer.finish();
    expect(recordsIn(fixture)).toMatchObject({ billing: null });
    fixture.turn();
    expect(recordsIn(fixture)).toEqual(before);
    for (let job = 0; job < 5; job++) runJob(billing, 'billing/webhook');
    expect(runJob(billing, 'billing/webhook')).toContain('fewer records');
  });
});

test('a countdown latch is refused new keys before it uses up the memory for other credentials’ jobs, but still accepts a repeated key', () => {
  const fixture = fixtureAt('memory');
  const [billing, search] = [fixture.client('billing'), fixture.client('search')];
  const count = (key: number) => kindOf(operate(billing, 'count-down', 'billing/latch', `${key}`.padEnd(500), KEEP_MS));
  let key = 0;
  while (key < 2000 && count(key) === 'ok') key++;
  expect([count(key), count(0)]).toEqual(['LOCKD_OVERLOADED', 'ok']);
  expect(runJob(search, 'search/index')).toBeUndefined();
});

test('a credential that uses little memory can still count down its existing latch after other credentials have filled the memory for completed jobs', () => {
  const use = fixtureAt('memory').node('n2').requests.memory.use();
  const refusalAt = (usedShare: number, ownShare: number, records = 0) => {
    const memory = { ...use, tableBytes: usedShare * BUDGET };
    const account = { records: 1, bytes: ownShare * BUDGET };
    const room = { stored: 1, reserved: 0, limit: 400, inFlight: 0, memberCount: 1, isLeader: true, memory, account };
    return recordRefusal({ records, bytes: 100 }, room);
  };
  expect(refusalAt(0.92, 0.001)).toBeUndefined();
  expect(refusalAt(0.92, 0.8)).toMatchObject({ cause: 'memory', isShare: true });
  expect(refusalAt(0.92, 0.001, 1)).toMatchObject({ cause: 'memory' });
  expect(refusalAt(0.96, 0.001)).toMatchObject({ cause: 'memory' });
});

test('stored completed jobs count toward the credential with the longest matching prefix, and are recounted when the access file changes', () => {
  const entries = {
    app: { use: ['app/', 'jobs/'] },
    pay: { use: 'app/pay/' },
    next: { use: 'app/pay/' },
    viewer: { see: '' },
  };
  const fixture = fixtureAt('count', entries);
  const root = fixture.client(ROOT);
  for (const name of ['app/a', 'jobs/b', 'app/pay', 'app/pay/c', 'other', 'latch:app/']) runJob(root, name);
  operate(root, 'count-down', 'app/pay/latch', 'a', KEEP_MS);
  expect(recordsIn(fixture, 'n2')).toEqual({ app: 3, pay: 2, next: 2, viewer: 0, null: 2 });
  fixture.reload({ app: entries.app, all: { use: '' } });
  expect(recordsIn(fixture, 'n2')).toEqual({ app: 5, all: 2 });
  for (let step = 0; step < 20; step++) fixture.advance(KEEP_MS / 10);
  expect(recordsIn(fixture, 'n2')).toEqual({ app: 0, all: 0 });
});

test('counting the stored completed jobs in small batches gives the exact total, although jobs are added or removed between the batches', () => {
  const records = new ShardedMap<string, Completion>();
  const keyOf = (number: number): string => `1:${number % 2}${number}`;
  const add = (number: number): void => records.set(keyOf(number), { key: keyOf(number) } as Completion);
  for (let number = 0; number < 20_000; number++) add(number);
  let visits = 0;
  const groupOf = (name: string): number => {
    visits++;
    return Number(name);
  };
  const tally = new RecordTally({ count: 2, groupOf }, records, recordName);
  let steps = 0;
  for (; !tally.isComplete; steps++) {
    visits = 0;
    tally.step();
    expect(visits).toBeLessThan(300);
    records.delete(keyOf(2 * steps));
    tally.change(keyOf(2 * steps), -1, 0);
    add(20_001 + 2 * steps);
    tally.change(keyOf(20_001 + 2 * steps), 1, 0);
  }
  expect([tally.recordsOf(0), tally.recordsOf(1)]).toEqual([10_000 - steps, 10_000 + steps]);
});

test('in random runs, a credential is never refused a job for having too many stored completed jobs while one with more is admitted', {
  tags: 'thorough',
}, async () => {
  const names = ['a/', 'a/b/', 'c/', ''];
  const file = fc
    .subarray(names)
    .map((prefixes) => Object.fromEntries(prefixes.map((use) => [`team${names.indexOf(use)}`, { use }])));
  const step = fc.oneof(
    {
      weight: 6,
      arbitrary: fc.record({
        name: fc.constantFrom(...names),
        jobs: fc.nat(15),
        isLatch: fc.boolean(),
        node: fc.nat(1),
      }),
    },
    { weight: 1, arbitrary: fc.record({ reload: file }) },
  );
  await fc.assert(
    fc.property(file, fc.array(step, { minLength: 5, maxLength: 15 }), (first, steps) => {
      let entries = first;
      const fixture = fixtureAt('count', entries, 40);
      const clients = [fixture.client(ROOT), fixture.client(ROOT, 'n2')];
      const stored: string[] = [];
      const ownerOf = (name: string): string =>
        Object.entries(entries)
          .filter(([, { use }]) => name.startsWith(use))
          .sort(([, a], [, b]) => b.use.length - a.use.length)[0]?.[0] ?? 'null';
      const usedBy = (owner: string): number => stored.filter((name) => ownerOf(name) === owner).length;
      let smallestRefused = Number.POSITIVE_INFINITY;
      for (const each of steps) {
        if ('reload' in each) fixture.reload((entries = each.reload));
        else
          for (let job = 0; job < each.jobs; job++) {
            const client = clients[each.node] as Client;
            const name = `${each.name}${stored.length}`;
            const used = usedBy(ownerOf(name));
            const refusal = each.isLatch
              ? messageOf(operate(client, 'count-down', name, 'a', KEEP_MS))
              : runJob(client, name);
            // No record expires in this test, so once a credential is refused, no credential with as many records may
            // be admitted.
            if (refusal === undefined) expect(used).toBeLessThan(smallestRefused);
            if (refusal === undefined) stored.push(name);
            else if (refusal.includes('fewer records')) smallestRefused = Math.min(smallestRefused, used);
            else expect(stored.length).toBeGreaterThanOrEqual(39);
          }
        const owners = [...Object.keys(entries), ...(usedBy('null') > 0 ? ['null'] : [])];
        expect(recordsIn(fixture, 'n2')).toEqual(Object.fromEntries(owners.map((owner) => [owner, usedBy(owner)])));
      }
      expect(smallestRefused).toBeGreaterThan(0);
    }),
    { numRuns: 30 },
  );
});

test('the status shows a denied request for a minute, but only to the denied credential and to administrators', () => {
  const fixture = fixtureAt('count');
  operate(fixture.client('billing'), 'acquire', 'search/secret', 0);
  const { refusals } = fixture.node('n1').requests;
  const conditions = refusals.conditions();
  const status = { conditions, memberViews: [{ conditions }] } as unknown as NodeStatus;
  const seenBy = (name: string, admin = false): string =>
    JSON.stringify(
      statusFor(new Credential(name, { see: [], use: ['x'], force: [], admin, quota: undefined }), status),
    );
  expect([seenBy('billing'), seenBy('oncall', true), seenBy('mail')].map((text) => text.includes('forbidden'))).toEqual(
    [true, true, false],
  );
  expect(seenBy('billing')).not.toContain('secret');
  fixture.advance(RECENT_MS);
  expect(refusals.conditions()).toEqual([]);
});
