import { expect, test } from 'vitest';
import { parseCommand } from '../src/jepsen/options.ts';
import { commandOf } from '../src/jepsen/run.ts';
import { BATCH } from '../src/soak/application.ts';
import { GapCheck } from '../src/soak/gap-check.ts';
import { HoldCheck } from '../src/soak/hold-check.ts';
import { JobCheck } from '../src/soak/job-check.ts';
import type { Entry } from '../src/soak/journal.ts';
import { checkMemory, memoryNotes } from '../src/soak/memory-check.ts';
import { MessageCheck } from '../src/soak/message-check.ts';

/** The names of the checks that fail. The entries are one nanosecond apart. */
function failed(...entries: readonly (Entry & { readonly by?: string })[]): string[] {
  const checks = [new HoldCheck(0, () => {}), new JobCheck(), new GapCheck(0), new MessageCheck(0, 0)];
  for (const [atNs, entry] of entries.entries()) for (const check of checks) check.add({ by: 'n1.1', atNs, ...entry });
  return checks.flatMap((check) => check.finish()).flatMap(({ check, outcome }) => (outcome === 'fail' ? check : []));
}

const started = (key: string, token = 1): Entry => ({ type: 'started', name: 'job', key, isTick: true, token });
const tick = (type: 'finished' | 'idle' | 'reported' | 'recorded', key: string): Entry => ({ type, name: 'job', key });
const ran = (key: string, token = 1): Entry[] => [started(key, token), tick('finished', key)];
const message = (kind: string, text = ''): Entry => ({ type: 'message', kind, text });
const outage: Entry = { type: 'fault', causes: ['outage'] };
const closed: Entry = { type: 'closed' };
const lost = message('error LOCKD_LOST');
const created = (id: string): Entry => message('warning LOCKD_NEW_CLUSTER', `cluster ${id} was created automatically`);
const refused = (text: string): Entry => message('warning LOCKD_JOBS_REFUSED', text);
const counted = message('warning LOCKD_LOST', '(2 times since the last warning)');

type Case = [what: string, isViolation: boolean, entries: Entry[]];

test.each<Case>([
  ['a crash', false, []],
  ['a grant that was requested earlier', false, [{ type: 'served', askedNs: 0 }]],
  ['a later grant', true, [{ type: 'served', askedNs: 2 }]],
  ['a later grant in a new session', false, [{ type: 'session-lost' }, { type: 'served', askedNs: 2 }]],
  ['once() has resolved', true, [tick('recorded', 'a')]],
  ['a silent close()', true, [closed]],
  ['a warning', false, [outage, message('warning LOCKD_RESULT_UNRECORDED', '"job" (a)'), closed]],
  ['a warning of another job', true, [outage, message('warning LOCKD_RESULT_UNRECORDED', '"job" (b)'), closed]],
  ['the loss of all records', false, [closed, { type: 'records-wiped' }]],
])('the repeat of a finished job after %s is a violation: %s', (_, isViolation, entries) => {
  expect(failed(...ran('a'), ...entries, ...ran('a', 2))).toEqual(isViolation ? ['no job repeated'] : []);
});

test.each<Case>([
  ['was idle once', false, [tick('idle', 'b')]],
  ['stayed idle', true, [tick('idle', 'b'), tick('idle', 'b')]],
  ['was reported', false, [tick('idle', 'b'), tick('idle', 'b'), tick('reported', 'b')]],
  ['was interrupted', true, [started('b')]],
  ['was resumed', false, [started('b'), ...ran('b', 2)]],
])('a tick that %s is lost: %s', (_, isViolation, entries) => {
  expect(failed(...ran('a'), ...entries, ...ran('c'))).toEqual(isViolation ? ['no tick lost'] : []);
});

test.each<Case>([
  ['does not run', false, [tick('finished', 'a')]],
  ['runs', true, [tick('finished', 'a'), ...ran('b')]],
  ['runs after a repeat of the earlier one', false, [...ran('a', 2), ...ran('b')]],
])('the warning of a skipped tick that %s is false: %s', (_, isViolation, entries) => {
  const warning = message('warning LOCKD_SCHEDULE_LONG_RUN', '"job" skips its tick b, because its run of a was');
  expect(failed(outage, started('a'), warning, ...entries, closed)).toEqual(isViolation ? ['no false skip'] : []);
});

const batch = (type: 'finished' | 'reported', key = 'a'): Entry => ({ type, name: BATCH.name, key });
const left: Entry = { type: 'batch-left' };

/** A run of the batch that does the items before `end`, from `first` on. */
function items(first: number, end: number, token = 1, tick = 'a'): Entry[] {
  const done = Array.from({ length: end - first }, (_, at): Entry[] => [
    { type: 'item-begun', tick, item: first + at },
    { type: 'item-done', tick, item: first + at },
  ]);
  return [{ type: 'started', name: BATCH.name, key: tick, isTick: true, token }, ...done.flat()];
}

/** Another process finishes the batch, from the item `first` on. */
const restFrom = (first: number): Entry[] =>
  [...items(first, BATCH.items, 2), left, batch('finished')].map((entry) => ({ ...entry, by: 'n2.1' }));

test.each<[what: string, failures: string[], entries: Entry[]]>([
  ['is resumed at the next item', [], restFrom(9)],
  ['is resumed one item later', ['no item lost'], restFrom(10)],
  [
    'is resumed after an item that had only begun',
    ['no item lost'],
    [{ type: 'item-begun', tick: 'a', item: 9 }, ...restFrom(10)],
  ],
  ['succeeds', ['no item lost'], [batch('finished')]],
  ['is never resumed', ['no tick lost', 'no item lost'], items(0, 1, 2, 'b')],
  ['is reported as failed', [], [batch('reported'), ...items(0, 1, 2, 'b')]],
  ['is the last of the journal', [], []],
  ['is the last before a wipe', [], [{ type: 'records-wiped' }, ...items(0, 1, 2, 'b')]],
])('an interrupted batch that %s fails the checks %j', (_, failures, entries) => {
  expect(failed(...items(0, 9), ...entries)).toEqual(failures);
});

test('only the first batch of a journal may lack its first items', () => {
  expect(failed(...restFrom(9))).toEqual([]);
  expect(failed(...items(0, 0, 1, '0'), batch('reported', '0'), ...restFrom(9))).toEqual(['no item lost']);
});

test.each<[count: number, what: string, isViolation: boolean, entries: Entry[]]>([
  [0, 'a deploy', false, [left, closed]],
  [1, 'a deploy', true, [left, closed]],
  [1, 'a deploy in an outage', true, [outage, left, closed]],
  [1, 'a close() that has left an item running without a warning', true, [closed]],
  [1, 'a kill that followed the end of the run', true, [left]],
  [BATCH.concurrency, 'a kill', false, []],
  [BATCH.concurrency + 1, 'a kill', true, []],
  [BATCH.concurrency, 'a lost session', false, [{ type: 'session-lost' }, left]],
  [BATCH.concurrency + 1, 'a warning', false, [outage, message('warning LOCKD_RESULT_UNRECORDED'), left, closed]],
])('the repeat of %i items after %s is a violation: %s', (count, _, isViolation, entries) => {
  expect(failed(...items(0, 9), ...entries, ...restFrom(9 - count))).toEqual(isViolation ? ['no item repeated'] : []);
});

test.each([
  ['an orderly stop', 1, [left, closed]],
  ['a kill', 0, []],
])('a batch that is continued after %s counts as %i handovers', (_, handedOver, entries) => {
  const check = new JobCheck();
  for (const entry of [...items(0, 9), ...entries, ...restFrom(9)]) check.add({ by: 'n1.1', atNs: 0, ...entry });
  check.finish();
  expect(check.batches.counts).toEqual({ finished: 1, handedOver, repeatedItems: 0 });
});

const reminder = (second: number) => ({ name: 'reminders', key: new Date(1000 * second).toISOString() });
const remindersFrom = (first: number): Entry[] =>
  Array.from({ length: 8 }, (_, at) => reminder(first + 2 * at)).flatMap((id): Entry[] => [
    { type: 'started', ...id, isTick: true, token: 1 },
    { type: 'finished', ...id },
  ]);

test.each<[what: string, isViolation: boolean, resumedAt: number, entries: Entry[]]>([
  ['no tick', false, 18, []],
  ['one tick without a fault', true, 20, []],
  ['two ticks, the last of them recorded,', false, 22, [{ type: 'reported', ...reminder(20) }]],
  ['two ticks, the first of them recorded,', true, 22, [{ type: 'reported', ...reminder(18) }]],
  ['a minute in an outage', false, 78, [outage]],
  ['over a minute in an outage', true, 80, [outage]],
  ['over a minute with a warning', false, 80, [outage, message('warning LOCKD_SCHEDULE_GAP', '"reminders"')]],
])('a gap of %s is a violation: %s', (_, isViolation, resumedAt, entries) => {
  const failures = failed(...remindersFrom(2), ...entries, ...remindersFrom(resumedAt));
  expect(failures).toEqual(isViolation ? ['no silent gap'] : []);
});

test.each([
  [50, 'pass'],
  [80, 'fail'],
])('a gap of 90 s with a resumed run after %i s: %s', (resumedAfter, outcome) => {
  const check = new GapCheck(0);
  const start = (second: number, late = 0) =>
    check.add({
      by: 'n1.1',
      atNs: 1e9 * (second + late),
      type: 'started',
      ...reminder(second),
      isTick: true,
      token: 1,
    });
  start(2);
  start(2, resumedAfter);
  start(92);
  expect(check.finish()).toMatchObject([{ outcome }]);
});

test('a fault does not excuse a gap that had ended before it', () => {
  const later = remindersFrom(20);
  expect(failed(...remindersFrom(2), ...later.slice(0, 2), outage, ...later.slice(2))).toEqual(['no silent gap']);
});

test.each<[what: string, entries: Entry[]]>([
  ['the end of the run', []],
  ['a wipe', [{ type: 'records-wiped' }]],
])('just before %s, only a gap of over a minute is a violation', (_, entries) => {
  const failuresOf = (resumedAt: number) =>
    failed(...remindersFrom(2), ...remindersFrom(resumedAt).slice(0, 2), ...entries);
  expect([failuresOf(78), failuresOf(80)]).toEqual([[], ['no silent gap']]);
});

test.each([
  [2, 'fail'],
  [10, 'pass'],
])('in an outage, the loss of a session %i s after a grant, with a TTL of 15 s, is a %s', (seconds, outcome) => {
  const check = new MessageCheck(0, 15e9);
  for (const entry of [outage, { type: 'served', askedNs: 0 } as const]) check.add({ by: 'n1.1', atNs: 0, ...entry });
  check.add({ by: 'n1.1', atNs: seconds * 1e9, ...message('event lost') });
  expect(check.finish()).toMatchObject([{ outcome }]);
});

test.each<Case>([
  ['a lost lock in an outage', false, [outage, lost]],
  ['a lost lock after the recovery', true, [outage, { type: 'fault', causes: [] }, lost]],
  ['a displaced tick without a fault', true, [message('warning LOCKD_SCHEDULE_LONG_RUN')]],
  ['a tick that the batch has displaced', false, [message('warning LOCKD_SCHEDULE_LONG_RUN', `"${BATCH.name}"`)]],
  [
    'a displaced tick in a deploy',
    false,
    [{ type: 'fault', causes: ['stop'] }, message('warning LOCKD_SCHEDULE_LONG_RUN')],
  ],
  [
    'no locks during a stall of writes',
    false,
    [{ type: 'fault', causes: ['disk'] }, message('warning LOCKD_NOT_READY')],
  ],
  ['no locks in a deploy', true, [{ type: 'fault', causes: ['stop'] }, message('warning LOCKD_NOT_READY')]],
  ['a delayed count after an outage', false, [outage, { type: 'fault', causes: [] }, counted]],
  ['a delayed count without an outage', true, [counted]],
  ['a lost lock in a deploy', true, [{ type: 'fault', causes: ['stop'] }, lost]],
  ['a lost lock in a stall of the machine', false, [lost, { type: 'overload', sinceNs: 0 }]],
  ['a lost lock before a stall', true, [lost, { type: 'overload', sinceNs: 1 }]],
  ['an unlisted message', true, [outage, message('log refused a peer'), { type: 'overload', sinceNs: 0 }]],
  ['the creation of the first cluster', false, [created('a'), created('a')]],
  ['the first countdown', false, [message('warning LOCKD_CREATING_CLUSTER'), created('a')]],
  ['a later countdown', true, [outage, created('a'), message('warning LOCKD_CREATING_CLUSTER')]],
  ['lost data after a wipe', false, [{ type: 'fault', causes: ['wipe'] }, message('warning LOCKD_SEVERAL_DATA_DIRS')]],
  ['lost data in an outage', true, [outage, message('warning LOCKD_SEVERAL_DATA_DIRS')]],
  ['the creation of a second cluster', true, [outage, created('a'), created('b')]],
  ['a closed client without SIGTERM', true, [outage, message('error LOCKD_CLOSED')]],
  ['a crashed tick in an outage', false, [outage, message('warning LOCKD_SCHEDULE_REPEATED')]],
  [
    'a crashed tick in a deploy',
    true,
    [{ type: 'fault', causes: ['stop'] }, message('warning LOCKD_SCHEDULE_REPEATED')],
  ],
  ['a refused webhook after SIGTERM', false, [{ type: 'stopping' }, refused('`once` "webhook:1"')]],
  ['a refused webhook without SIGTERM', true, [outage, refused('`once` "webhook:1"')]],
  ['a refused item of `each`', true, [{ type: 'stopping' }, refused('`each` "statements/each/send/1"')]],
])('%s is unexplained: %s', (_, isViolation, entries) => {
  expect(failed(...entries)).toEqual(isViolation ? ['messages explained'] : []);
});

test('two holders are detected at the border between two windows of the history', () => {
  const holds = (late: number): Entry[] =>
    Array.from({ length: 410 }, (_, at): Entry[] => [
      { type: 'enter', owner: `${at}`, name: 'a', token: at + 1, limit: undefined, askedNs: 2 * at, heldNs: 2 * at },
      { type: 'leave', owner: `${at}`, heldNs: 2 * at + (at === late ? 3 : 1), isLost: at === late },
    ]).flat();
  expect(failed(...holds(-1))).toEqual([]);
  expect(failed(...holds(399))).toEqual(['linearizability']);
});

test('a killed holder counts as holding up to its last entry', () => {
  const enter = (owner: string, token: number, heldNs: number): Entry => ({
    type: 'enter',
    owner,
    name: 'a',
    token,
    limit: undefined,
    askedNs: heldNs - 1,
    heldNs,
  });
  const holds = [enter('first', 1, 10), enter('second', 2, 20)];
  expect(failed(...holds)).toEqual([]);
  expect(failed(...holds, { type: 'held', owner: 'first', heldNs: 30 })).toEqual(['linearizability']);
});

test.each([
  [0.4, 'pass'],
  [0.6, 'fail'],
])('a process of 100 MiB that grows by %d MiB in each twentieth of the run is a %s', (stepMib, outcome) => {
  const samples = Array.from({ length: 20 }, (_, atNs) => {
    const rssBytes = (100 + stepMib * atNs) * 2 ** 20;
    return { atNs, name: 'n1', by: 'n1.1', rssBytes, heapBytes: 0, descriptors: 0, diskBytes: 0 };
  });
  expect(checkMemory(samples).outcome).toBe(outcome);
});

test('the report states the growth of memory only for a process that was never restarted', () => {
  const samples = Array.from({ length: 20 }, (_, atNs) => {
    const sample = { atNs, rssBytes: (91 + atNs) * 2 ** 20, heapBytes: 0, descriptors: 0, diskBytes: 0 };
    return [
      { ...sample, name: 'n1', by: 'n1.1' },
      { ...sample, name: 'n2', by: `n2.${atNs}` },
    ];
  });
  expect(memoryNotes(samples.flat())).toEqual([
    'largest resident memory: 110 MiB',
    'n1, never restarted: from 100 to 110 MiB in the second half (10.0 %)',
  ]);
});

test('the printed command repeats a setup, and options that a setup would ignore are refused', () => {
  const command = parseCommand(['--setup', 'this-machine', '--ttl', '2500'], 1);
  expect(command.type === 'run' && parseCommand(commandOf(command.options).split(' ').slice(4), 2)).toEqual(command);
  expect(() => parseCommand(['--setup', 'vms'], 1)).toThrow('unknown setup vms');
  expect(() => parseCommand(['--setup', 'machines', '--clients', '2'], 1)).toThrow('does not work with --setup');
  expect(() => parseCommand(['--setup', 'this-machine', '--faults', 'bridge'], 1)).toThrow('unknown fault bridge');
});
