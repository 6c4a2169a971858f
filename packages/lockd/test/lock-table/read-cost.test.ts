import { REPLY, type WatchResult } from '@lockd/client/protocol';
import { afterEach, expect, test, vi } from 'vitest';
import { LockRequest } from '../../src/lock-table/state/lock-request.ts';
import { GATEWAY_LIMITS } from '../../src/requests/limits.ts';
import { inspection } from '../../src/requests/queries.ts';
import { GatewayFixture } from '../support/gateway-fixture.ts';
import { type Client, chunksOf, restored, TableFixture } from './table-fixture.ts';

afterEach(() => void vi.restoreAllMocks());

function setUp(): [TableFixture, Client, Client] {
  const fixture = new TableFixture();
  fixture.checkedCount = 0;
  return [fixture, fixture.open('one'), fixture.open('other')];
}

/**
 * Repeats an operation, and acknowledges the responses so that the session does not reach its limit of unacknowledged
 * operations.
 */
function repeat(client: Client, count: number, operate: (place: number) => unknown): void {
  for (let place = 0; place < count; place++) {
    client.acked = client.seq;
    operate(place);
  }
}

/** Counts how often `read` examines a request, independently of the work that the lock table itself reports. */
function visitsOf(read: () => unknown): number {
  const getters = (['isGranted', 'isReservation', 'mode'] as const).map((key) =>
    vi.spyOn(LockRequest.prototype, key, 'get'),
  );
  read();
  const visits = getters.reduce((sum, getter) => sum + getter.mock.calls.length, 0);
  vi.restoreAllMocks();
  return visits;
}

test.each(['under another lock', 'under this lock', 'under no lock'])(
  'the cost of inspecting a lock does not grow with the number of waiting requests of its holder’s session (requests made %s)',
  { tags: 'thorough' },
  (where) => {
    const [few, many] = [50, 3000].map((count) => {
      const [fixture, worker, other] = setUp();
      other.acquire('database');
      const [shard, batch] = [worker.acquire('shard').handle, worker.acquire('import').handle];
      const holding = { 'under another lock': [batch], 'under this lock': [shard] }[where] ?? [];
      repeat(worker, count, () => worker.acquire('database', 1000, { holding }));
      const { info, rows } = inspection(fixture.table, 'shard', 0, 'holder');
      const waitsFor = info.holders[0]?.waitsFor?.map(({ name, isCertain }) => [name, isCertain]);
      expect(waitsFor).toEqual(
        where === 'under another lock' ? undefined : [['database', where === 'under this lock']],
      );
      return { rows, visits: visitsOf(() => inspection(fixture.table, 'shard', 0, 'holder')) };
    });
    expect(many).toEqual(few);
  },
);

test('the lock table’s index of waiting requests is counted as memory, rebuilt from a snapshot, and freed when the waits end', () => {
  const [fixture, worker, other] = setUp();
  other.acquire('busy');
  const outer = worker.acquire('outer').handle;
  const inner = worker.acquire('outer', 1000, { reenter: [outer] }).handle;
  const stateBytes = (): number => fixture.table.estimatedBytes - fixture.table.answerBytes;
  const before = stateBytes();
  const waits = [
    worker.acquire('busy', 1000, { holding: [inner, inner] }),
    worker.acquire('busy', 1000, { mode: 'shared' }),
    worker.acquire('gate', 1000, { latch: 2 }),
  ];
  const copy = restored(chunksOf(fixture.table.beginSnapshot()));
  expect(copy.inspect('outer')?.holders[0]?.waitsFor).toMatchObject([
    { name: 'busy', isCertain: true },
    { name: 'busy', isCertain: false },
    { name: 'gate', latchCount: 2 },
  ]);
  expect(copy.inspectJobs('gate', 0).latchWaiterCount).toBe(1);
  expect(copy.estimatedBytes).toBe(fixture.table.estimatedBytes);
  for (const { handle } of waits) worker.cancel(handle);
  expect(fixture.table.inspect('outer')?.holders[0]?.waitsFor).toBeUndefined();
  expect(fixture.table.inspectJobs('gate', 0)).toEqual({});
  expect(stateBytes()).toBe(before);
});

test('a node answers fewer watches per main loop iteration if their responses are small but expensive to compute', () => {
  const [source, reader] = setUp();
  // Finding the only reservation of a name requires a scan of all its holders.
  repeat(reader, 5000, () => reader.acquire('0', 0, { mode: 'shared' }));
  reader.release(reader.acquire('0', 0, { mode: 'shared', minHoldMs: 1000 }).handle);
  expect(inspection(source.table, '0', 0, 'holder').rows).toBeGreaterThan(50);
  const fixture = new GatewayFixture();
  const connection = fixture.connect('n1');
  const { table, gateway, requests } = fixture.node('n1');
  connection.send(['watch', 0, '0', null, 'holder']);
  fixture.turn();
  const { version } = connection.all('result')[0]![REPLY.result.value] as WatchResult;
  connection.send(...Array.from({ length: 100 }, (_, id) => ['watch', id + 1, '0', version, 'holder']));
  fixture.turn();
  const writer = table.beginRestore();
  for (const chunk of chunksOf(source.table.beginSnapshot())) writer.write(chunk);
  while (!writer.settle());
  writer.finish();
  requests.answer();
  gateway.flush();
  expect(connection.all('result').length - 1).toBeLessThanOrEqual(GATEWAY_LIMITS.maxRowsPerTurn / 50);
  expect(connection.all('result').length).toBeGreaterThan(1);
});

test('a lock listing whose first results are released while it runs scans again, still in bounded batches', {
  tags: 'thorough',
}, () => {
  const [fixture, client] = setUp();
  const handles: number[] = [];
  const nameOf = (place: number): string => String(place).padStart(5, '0');
  repeat(client, 45_000, (place) => handles.push(client.acquire(nameOf(place)).handle));
  const steps = fixture.table.list('', 1, undefined);
  const startsWith = vi.spyOn(String.prototype, 'startsWith');
  const slices: number[] = [];
  let step: ReturnType<typeof steps.next>;
  do {
    startsWith.mockClear();
    step = steps.next();
    slices.push(startsWith.mock.calls.length);
    if (slices.length === 2) repeat(client, 1000, (place) => client.release(handles[place] as number));
  } while (step.done !== true);
  startsWith.mockRestore();
  expect(step.value.map(({ name }) => name)).toEqual([nameOf(1000)]);
  // One scan takes three batches, so more than four show that a second scan ran.
  expect(slices.length).toBeGreaterThan(4);
  expect(Math.max(...slices)).toBeLessThan(30_000);
});
