import { expect, test } from 'vitest';
import { Health } from '../../src/node/health.ts';

const configuration = { voters: [], outgoing: [], learners: [], learnersNext: [] };

/** Stub dependencies for a node that has refused no request. */
const quiet = (full?: unknown) => ({
  requests: {
    memory: { whyFull: () => full },
    records: { conditions: () => [], usage: () => undefined },
    refusals: { conditions: () => [] },
  },
  refusedClients: { conditions: () => [] },
  sink: {},
  guard: { alarms: () => [], bootstrapWarning: () => undefined },
});

/** Returns the health of a follower that has a leader, and has applied its log up to `appliedIndex`. */
function follower(commitIndex: number, appliedIndex: number): Health {
  const status = { role: 'follower', leader: 'n1', isReady: false, commitIndex, appliedIndex };
  const driver = { condition: () => 'serving', conditionReason: () => undefined, status: () => status };
  return new Health({ driver } as unknown as ConstructorParameters<typeof Health>[0]);
}

test('a restarted follower is ready only when it has nearly caught up with the commit index', () => {
  expect(follower(1_000_000, 1_000_000).whyNotReady()).toBeUndefined();
  // Under load a follower is always a little behind.
  expect(follower(1_000_000, 990_000).whyNotReady()).toBeUndefined();
  expect(follower(1_000_000, 400_000).whyNotReady()).toBe('catching up: 600000 log entries to apply');
});

test('a node that waits to bootstrap reports in its status why the other initial members are unreachable', () => {
  const failures: string[] = [];
  const driver = {
    pendingCopyCheck: () => undefined,
    ...{ condition: () => 'joining', conditionReason: () => 'waiting for n2', clusterId: () => undefined },
    ...{ isDisowned: () => false, isApart: () => false, isFounding: () => true },
    ...{ status: () => ({ role: 'follower', leader: undefined, configuration }), succession: () => undefined },
  };
  const health = new Health({
    vitals: { status: () => ({}) },
    ...quiet(),
    ...{ driver, transport: { failures: () => failures }, table: { counters: () => ({}) } },
    ...{ configuration: { initialCluster: new Map() }, software: {} },
  } as unknown as ConstructorParameters<typeof Health>[0]);
  expect(health.status([]).reason).toMatch(/^waiting for n2\. Start the missing members/);
  failures.push('n2: certificate has expired');
  expect(health.status([]).reason).toMatch(
    /^cannot reach n2: certificate has expired; waiting for n2\. Start the missing members/,
  );
});

test('the status of a member that starts without its data advises restoring the data before replacing the member', () => {
  const driver = { isDisowned: () => true };
  const configuration = { name: 'n3', dataDir: '/var/lib/lockd' };
  const health = new Health({ driver, configuration } as unknown as ConstructorParameters<typeof Health>[0]);
  expect(health.withRemedy('joining', 'n1 knows another data directory under the name n3')).toMatch(
    /^n1 knows .* n3\. \/var\/lib\/lockd was empty\. .*unmounted.* lockd member replace n3$/,
  );
});

test('a member’s status reports why it refuses a peer that never connected, such as a peer of a lower level', () => {
  const clients = new Map([['n3', 'ws://10.0.0.3:7101']]);
  const driver = {
    ...{ condition: () => 'serving', conditionReason: () => undefined, clusterId: () => 'c' },
    ...{ status: () => ({ role: 'leader', leader: 'n1', configuration }), succession: () => undefined },
  };
  const refusals = new Map([
    ['n3', 'removed'],
    ['n4', 'start a later version on n4'],
  ]);
  const health = new Health({
    vitals: { status: () => ({}) },
    ...quiet(),
    ...{ driver, table: { level: 4, counters: () => ({}) }, configuration: {}, software: {} },
    transport: { dialingWrongAddress: () => [], copies: () => [], refusals: () => refusals, isConnected: () => false },
    addresses: { clientAddressOf: (name: string) => clients.get(name) },
  } as unknown as ConstructorParameters<typeof Health>[0]);
  expect(health.status([{ name: 'n1', client: null, role: 'voter' }]).reason).toBe(
    'n4 is refused: start a later version on n4',
  );
});

test.each([
  [{ condition: 'serving' }, /^none$/],
  [{ condition: 'serving', full: 'the lock table has no room' }, /^the lock table has no room$/],
  [
    { condition: 'serving', isDiskStalled: true },
    /^disk stalled: .* 3 ?s\. Check the disk of \/data\. .* thread pool: limit /,
  ],
  [
    { condition: 'disk-full', reason: '9 MiB are left' },
    /9 MiB are left\. .*below 128 MiB.*Free up space on the device of \/data/,
  ],
  [{ condition: 'quarantined', reason: 'a copy' }, /^a copy\. .*\/data/],
  [{ condition: 'damaged', reason: 'a bad block' }, /^a bad block\. Stop all processes/],
])(
  'the health report of a single-node cluster states whether locks are refused, why, and what to do (node state: %j)',
  (state, expected) => {
    const { condition, reason, full, isDiskStalled } = state as Record<string, unknown>;
    const health = new Health({
      driver: {
        ...{ condition: () => condition, conditionReason: () => reason, quarantined: () => undefined },
        ...{ isDiskStalled, pendingWriteMs: 3000, status: () => ({ leader: 'n1', configuration }) },
      },
      transport: { dialingWrongAddress: () => [], copies: () => [], refusals: () => [] },
      ...{ ...quiet(full), table: { level: 4 }, configuration: { name: 'n1', dataDir: '/data' }, kind: 'single' },
    } as unknown as ConstructorParameters<typeof Health>[0]);
    expect(health.conditions()[0]?.message ?? 'none').toMatch(expected);
  },
);
