import { canonicalName } from '@lockd/client/protocol';
import { describe, expect, test } from 'vitest';
import { Audit } from '../../src/requests/audit.ts';
import { createCommandLogger, createLogger } from '../../src/support/log.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { type FixtureConnection, GatewayFixture } from '../support/gateway-fixture.ts';

const OPERATOR = { address: '10.0.0.9', certificate: 'CN=ops' };

function opened(fixture: GatewayFixture, connection: FixtureConnection, nonce: string): number {
  connection.send(['open', 1, nonce, 600_000, 0, null]);
  fixture.turn();
  return connection.all('opened')[0]?.[2] as number;
}

test('the audit log records resets of jobs and latches, and revoked semaphore permits, with their author and reason', () => {
  const fixture = new GatewayFixture();
  const operator = fixture.connect('n1', OPERATOR, { client: 'lockd-cli' });
  const session = opened(fixture, operator, 'operator');
  const metadata = { by: 'ops', reason: 'rerun' };
  operator.send(['reset-completion', session, 1, 0, 'invoices', '2026-12', metadata]);
  operator.send(['reset-latch', session, 2, 0, 'import', metadata]);
  operator.send(['revoke-permit', session, 3, 0, 'exports', 7, 1, 0, metadata]);
  fixture.turn();
  expect(fixture.node('n1').lines).toEqual([
    expect.stringMatching(/resets the completion of a job lock=invoices key=2026-12 by=ops .*reason=rerun/),
    expect.stringMatching(/resets a latch lock=import .*by=ops .*reason=rerun/),
    expect.stringMatching(/revokes a permit lock=exports by=ops .*reason=rerun fromSession=7/),
    expect.stringMatching(/a reset found nothing, and had no effect lock=invoices key=2026-12/),
    expect.stringMatching(/a reset found nothing, and had no effect lock=import/),
    expect.stringMatching(/the revocation of a permit found nothing, and had no effect lock=exports/),
  ]);
});

test('the audit log records a latch reset once, and adds a second line if the node stops before the result is known', () => {
  const fixture = new GatewayFixture();
  const { lines, requests } = fixture.node('n1');
  const operator = fixture.connect('n1', OPERATOR);
  const session = opened(fixture, operator, 'operator');
  operator.send(
    ['count-down', session, 1, 0, 'import', 'part', 60_000],
    ['reset-latch', session, 2, 0, 'import', null],
  );
  fixture.turn();
  expect(lines.splice(0)).toEqual([expect.stringContaining('resets a latch')]);
  operator.send(['reset-latch', session, 3, 0, 'import', null]);
  requests.audit.stop();
  expect(lines).toEqual([expect.stringContaining('resets a latch'), expect.stringContaining('a reset is not known')]);
});

test.each(['the end of the minute', 'shutdown'])(
  'the number of audit lines that the rate limit has dropped is logged once (when: at %s)',
  (event) => {
    const fixture = new GatewayFixture();
    const { lines, requests, clock } = fixture.node('n1');
    for (let count = 0; count < 150; count++) requests.audit.unreserved('a', { client: 'test' }, {});
    for (let count = 0; count < 13; count++) requests.audit.denied({ client: 'test' }, 'no right');
    lines.length = 0;
    if (event === 'shutdown') requests.audit.stop();
    else clock.advance(60_000);
    const counts = [expect.stringContaining('notLogged=50'), expect.stringContaining('notLogged=3 kind=denied')];
    expect(lines.splice(0)).toEqual(counts);
    requests.audit.stop();
    expect(lines).toEqual([]);
  },
);

test.each([
  ["the command's logger writes audit lines at any level", createCommandLogger, 2],
  ["an application's logger keeps its level", createLogger, 0],
])('the log level filters audit lines only in a logger that the application supplies (%s)', (_, create, count) => {
  const lines: string[] = [];
  const log = create({ level: 'error', format: 'json', write: (line) => lines.push(line) });
  const audit = new Audit(log, new FakeClock());
  audit.unreserved('a', { client: 'test' }, {});
  audit.denied({ client: 'test' }, 'no right');
  log.warn('no audit line');
  expect(lines).toHaveLength(count);
});

describe('a steal', () => {
  test('the audit log records a stolen lock once with the reason, and ignores a steal of a free lock', () => {
    const fixture = new GatewayFixture();
    const { lines } = fixture.node('n1');
    const holder = fixture.connect('n1');
    const victim = opened(fixture, holder, 'holder');
    holder.send(['acquire', victim, 1, 0, 'payroll', 0]);
    const operator = fixture.connect('n1', OPERATOR, { client: 'lockd-cli' });
    const session = opened(fixture, operator, 'operator');
    const metadata = { by: 'ann@ops1', reason: 'the job\nhangs' };
    const take = (seq: number, name: string) =>
      ['acquire', session, seq, 0, name, 0, null, { steal: true, metadata }] as const;
    operator.send(take(1, 'free'));
    fixture.turn();
    expect(lines).toEqual([]);
    operator.send(take(2, 'payroll'));
    fixture.turn();
    // The client resends the steal, as after a lost connection.
    operator.send(take(2, 'payroll'));
    fixture.turn();
    expect(lines).toEqual([expect.stringContaining('a client steals a lock from its holder lock=payroll')]);
    for (const part of [
      `fromSession=${victim}`,
      'by=ann@ops1 address=10.0.0.9 client=lockd-cli certificate="CN=ops"',
      'reason="the job\\nhangs"',
    ])
      expect(lines[0]).toContain(part);
  });

  test('the audit log records a steal if another session shares the lock, but not if the stealing session is the only holder', () => {
    const fixture = new GatewayFixture();
    const { lines } = fixture.node('n1');
    const [thief, reader] = [fixture.connect('n1'), fixture.connect('n1')];
    const [session, victim] = [opened(fixture, thief, 'thief'), opened(fixture, reader, 'reader')];
    thief.send(['acquire', session, 1, 0, 'own', 0, null, { mode: 'shared' }]);
    thief.send(['acquire', session, 2, 0, 'shared', 0, null, { mode: 'shared' }]);
    fixture.turn();
    reader.send(['acquire', victim, 1, 0, 'shared', 0, null, { mode: 'shared' }]);
    fixture.turn();
    thief.send(['acquire', session, 3, 0, 'own', 0, null, { steal: true }]);
    thief.send(['acquire', session, 4, 0, 'shared', 0, null, { steal: true }]);
    fixture.turn();
    expect(reader.all('ended')).toHaveLength(1);
    expect(lines).toEqual([expect.stringMatching(`steals a lock from its holder lock=shared .*fromSession=${victim}`)]);
  });

  test('the audit line for a stolen lock has the full, escaped lock name, and truncates a long reason at a character boundary', () => {
    const fixture = new GatewayFixture();
    const { lines } = fixture.node('n1');
    const [holder, rival] = [fixture.connect('n1'), fixture.connect('n1')];
    const [victim, session] = [opened(fixture, holder, 'holder'), opened(fixture, rival, 'rival')];
    const names = ['x'.repeat(500), canonicalName('half an emoji \ud83d')];
    names.forEach((name, place) => {
      holder.send(['acquire', victim, place + 1, 0, name, 0]);
      fixture.turn();
      rival.send([
        'acquire',
        session,
        place + 1,
        0,
        name,
        0,
        null,
        { steal: true, metadata: { reason: '😀'.repeat(150) } },
      ]);
      fixture.turn();
    });
    expect(lines[0]).toContain(` lock=${'x'.repeat(500)} `);
    expect(lines[1]).toContain(String.raw` lock="half an emoji \ud83d" `);
    expect(lines[1]).toMatch(/ reason=(?:😀){99}… fromSession=/u);
  });

  test('audit lines for locks that applications steal are rate-limited, but those for operators’ commands are still written', () => {
    const fixture = new GatewayFixture();
    const { lines, clock } = fixture.node('n1');
    const rivals = [1, 2].map((number) => {
      const connection = fixture.connect('n1');
      return { connection, session: opened(fixture, connection, `rival ${number}`) };
    });
    const takeInTurn = (from: number, to: number): void => {
      for (let seq = from; seq <= to; seq++)
        for (const { connection, session } of rivals) {
          connection.send(['acquire', session, seq, seq - 1, 'x', 0, null, { steal: true }]);
          fixture.turn();
        }
    };
    takeInTurn(1, 100);
    expect(lines.splice(100)).toEqual([expect.stringContaining('further forced operations are only counted')]);
    // Operators have a separate rate limit.
    const operator = fixture.connect('n1', OPERATOR, { client: 'lockd-cli' });
    operator.send(['acquire', opened(fixture, operator, 'operator'), 1, 0, 'x', 0, null, { steal: true }]);
    fixture.answer = { ok: true };
    operator.send(['admin', 2, 'finish-upgrade', { by: 'ann@ops1' }]);
    fixture.turn();
    expect(lines.splice(100)).toEqual([
      expect.stringMatching(/steals a lock .* client=lockd-cli/),
      expect.stringMatching(/finished the upgrade by=ann@ops1/),
    ]);
    clock.advance(60_000);
    takeInTurn(101, 101);
    expect(lines.slice(100)).toEqual([
      expect.stringMatching(/audit log rate limit reached: some forced operations were not logged notLogged=99/),
      expect.stringMatching(/steals a lock/),
      expect.stringMatching(/steals a lock/),
    ]);
  });
});

describe('the audit log of admin operations', () => {
  test.each([
    ['member-remove', { ok: true }, /an operator removed a member member=n3 by=ann@ops1 address=10.0.0.9 client=test/],
    ['member-remove', { ok: false, reason: 'unknown', message: '' }, /removed a member member=n3 outcome="not known"/],
    ['transfer-leader', { ok: true, leader: 'n3' }, /transferred leadership member=n3/],
    ['member-promote', { ok: false, reason: 'not-caught-up', message: '' }, undefined],
    ['member-list', { ok: true }, undefined],
  ] as const)(
    'the audit log records an admin operation only if it may have changed the cluster (operation %s, response %o)',
    (op, answer, line) => {
      const fixture = new GatewayFixture();
      fixture.answer = answer;
      const operator = fixture.connect('n1', OPERATOR);
      operator.send(['admin', 1, op, { name: 'n3', by: 'ann@ops1', reason: ['no text'] }]);
      fixture.turn();
      expect(fixture.node('n1').lines).toEqual(line === undefined ? [] : [expect.stringMatching(line)]);
      expect(fixture.node('n1').lines.join()).not.toContain('no text');
    },
  );
});
