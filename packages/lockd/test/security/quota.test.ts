import { REPLY } from '@lockd/client/protocol';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { recoveredState, rehearseRecovery } from '../../src/backup/recovered-state.ts';
import { encodeCommand } from '../../src/lock-table/commands/command.ts';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { hashOf } from '../../src/security/parse-access-file.ts';
import { LeaderBooks } from '../lock-table/leader-books.ts';
import { CREDENTIALS, keyedScript, script, story } from '../lock-table/scripts.ts';
import { chunksOf, restored, tableAt } from '../lock-table/table-fixture.ts';
import { keyOf } from '../support/http-client.ts';
import { AccessFixture, Client, kindOf, messageOf, tokenOf } from './access-fixture.ts';

const ENTRIES = { a: { use: '', quota: 5 }, b: { use: '', quota: 5 } };

test('a credential’s lock quota counts held, awaited, sessionless and Redis adapter locks on all nodes, also after a failover and a restart', () => {
  const fixture = new AccessFixture(ENTRIES);
  const [first, second, other] = [fixture.client('a'), fixture.client('a', 'n2'), fixture.client('b')];
  other.operate('acquire', 'taken', 0);
  first.operate('acquire-all', ['1', '2'], 0);
  second.operate('acquire', 'taken', 60_000);
  second.result('keyed-acquire', ['3'], keyOf('3'), 0, 60_000);
  first.operate('redis-acquire', ['4'], 'value', 60_000);
  const refusal = second.operate('acquire', '6', 0);
  expect(refusal?.slice(REPLY.error.code)).toEqual(['LOCKD_OVERLOADED', expect.any(String), 'not-applied', true, null]);
  expect(messageOf(refusal)).toContain(
    'credential "a" holds or waits for 5 locks, and 1 more would exceed its quota of 5',
  );
  expect(kindOf(other.operate('acquire', '7', 0))).toBe('granted');

  fixture.elect('n2');
  fixture.start('n1');
  const third = fixture.client('a');
  const refused = [
    third.operate('acquire-all', ['6'], 0),
    third.operate('acquire', '6', 1000, null, { latch: 2 }),
    third.operate('redis-acquire', ['6'], 'value', 1000),
    third.request('keyed-acquire', ['6'], keyOf('6'), 0, 1000),
  ];
  expect(refused.map(kindOf)).toEqual(Array(4).fill('LOCKD_OVERLOADED'));
  expect(kindOf(third.request('keyed-acquire', ['3'], keyOf('3'), 0, 60_000))).toBe('result');
  third.result('keyed-release', ['3'], keyOf('3'));
  expect(kindOf(third.operate('acquire-all', ['6', '8'], 0))).toBe('LOCKD_OVERLOADED');
  expect(kindOf(third.operate('acquire', '6', 0))).toBe('granted');

  const { table } = fixture.node('n1');
  expect(restored(chunksOf(table.beginSnapshot())).namesUsedBy('a')).toBe(5);
  // Disaster recovery turns held locks into reservations without a holder, which do not count toward any quota.
  expect(rehearseRecovery(table).reservations).toBe(1);
  expect(recoveredState(table, table.index + 1, 1).namesUsedBy('a')).toBe(0);
});

test.each(['n1', 'n2'])(
  'a burst of acquires at the node named %s gets exactly as many locks as the credential’s quota allows, and failed acquires use none of it',
  (node) => {
    const fixture = new AccessFixture(ENTRIES);
    const client = fixture.client('a', node);
    fixture.client('b').operate('acquire', 'taken', 0);
    for (let round = 0; round < 10; round++) expect(kindOf(client.operate('acquire', 'taken', 0))).toBe('LOCKD_BUSY');
    const burst = Array.from({ length: 100 }, (_, at) =>
      at % 2 === 0
        ? client.operation('acquire', `${at}`, 0)
        : ['keyed-acquire', at, [`${at}`], keyOf('key'), 0, 60_000],
    );
    expect(client.send(...burst).filter((reply) => kindOf(reply) === 'LOCKD_OVERLOADED')).toHaveLength(95);
    client.operate('release', 11);
    expect(kindOf(client.operate('acquire', 'next', 0))).toBe('granted');
  },
);

test('a client at its lock quota can still re-enter a lock or resend an acquire, but gets no new lock until the re-entry is released too', () => {
  const fixture = new AccessFixture({ a: { use: '', quota: 1 } });
  const client = fixture.client('a');
  const acquire = client.operation('acquire', 'x', 0);
  client.send(acquire);
  client.reattach('a', 'n2');
  expect(client.send(acquire).map(kindOf)).toEqual(['granted']);
  expect(kindOf(client.operate('acquire', 'x', 0, null, { reenter: [1] }))).toBe('granted');
  client.operate('release', 1);
  expect(kindOf(client.operate('acquire', 'y', 0, null, { reenter: [2] }))).toBe('LOCKD_OVERLOADED');
  client.operate('release', 2);
  expect(kindOf(client.operate('acquire', 'y', 0))).toBe('granted');
});

test('at its credential’s lock quota, the CLI can still steal a held lock, but cannot acquire another', () => {
  const fixture = new AccessFixture({ a: { force: '', quota: 1 } });
  const [application, command] = [fixture.client('a'), new Client(fixture, 'a', 'n1', 'nonce', undefined, 'lockd-cli')];
  application.operate('redis-acquire', ['leaked'], 'value', null);
  const refused = [
    application.operate('acquire', 'leaked', 0, null, { steal: true }),
    command.operate('acquire', 'free', 0, null, { steal: true }),
    command.operate('acquire', 'leaked', 1000, null, { steal: true, stealAfterMs: 1000 }),
    command.operate('acquire', 'leaked', 1000),
  ];
  expect(refused.map(kindOf)).toEqual(Array(4).fill('LOCKD_OVERLOADED'));
  expect(kindOf(command.operate('acquire', 'leaked', 0, null, { steal: true }))).toBe('granted');
});

test('a client can exceed its lock quota only by a bounded amount by pipelining a release and many re-entrant acquires of the released lock', () => {
  const fixture = new AccessFixture({ a: { use: '', quota: 1 } });
  const client = fixture.client('a');
  client.operate('acquire', 'x', 0, null, { mode: 'shared' });
  const counts = Array.from({ length: 4 }, (_, round) => {
    const [acked, handle] = [client.seq, round === 0 ? 1 : 2 + round];
    const head = (): number[] => [client.session, ++client.seq, acked];
    const reentry = (): unknown[] => ['acquire', ...head(), 'x', 0, null, { mode: 'shared', reenter: [handle] }];
    client.send(['release', ...head(), handle], ...Array.from({ length: 600 }, reentry));
    return fixture.node('n1').table.namesUsedBy('a');
  });
  expect(counts).toEqual([600, 1199, 1198, 1197]);
});

test('reloading the access file changes a quota, and a session’s locks count toward the credential that last attached the session', () => {
  const fixture = new AccessFixture(ENTRIES);
  const client = fixture.client('a');
  const { table } = fixture.node('n2');
  client.operate('acquire-all', ['1', '2'], 0);
  fixture.reload({ ...ENTRIES, a: { use: '', quota: 2 } });
  expect(kindOf(client.operate('acquire', '3', 0))).toBe('LOCKD_OVERLOADED');
  client.reattach('b', 'n2');
  expect(['a', 'b'].map((name) => table.namesUsedBy(name))).toEqual([0, 2]);
  client.operate('close');
  expect(table.namesUsedBy('b')).toBe(0);
});

test('a node proposes a session’s credential again if the log entry was lost in a leader change', () => {
  const fixture = new AccessFixture(ENTRIES);
  const client = fixture.client('a', 'n2');
  client.operate('acquire', '1', 0);
  fixture.node('n1').stop();
  fixture.reload({ renamed: { use: '', sha256: hashOf(tokenOf('a')) } });
  fixture.kill('n1');
  expect(fixture.node('n2').table.namesUsedBy('renamed')).toBe(0);
  fixture.elect('n2');
  fixture.turn();
  expect(fixture.node('n2').table.namesUsedBy('renamed')).toBe(1);
});

test('after each log entry, every credential’s quota usage equals its usage in a lock table restored from a snapshot', {
  tags: 'thorough',
}, async () => {
  let counted = 0;
  await fc.assert(
    fc.property(fc.oneof(script(60), keyedScript(60), story), (steps) => {
      const books = new LeaderBooks(tableAt(3));
      const { table } = books;
      const writer = books.writer();
      for (const step of steps) {
        const next = writer.next(step);
        if (next === undefined) continue;
        const identity = ['credential', CREDENTIALS[writer.index % 2] as string];
        const command = next[0] === OP.open && next.length === 6 ? ([...next, identity] as const) : next;
        table.applyEntry(encodeCommand(command), writer.index, writer.term, books.sink);
        books.note(books.sink.take());
        const copy = restored(chunksOf(table.beginSnapshot()));
        for (const name of CREDENTIALS) {
          expect(table.namesUsedBy(name)).toBe(copy.namesUsedBy(name));
          counted += table.namesUsedBy(name);
        }
      }
    }),
    { numRuns: 60 },
  );
  expect(counted).toBeGreaterThan(100);
});
