import { EventEmitter } from 'node:events';
import { describe, expect, test } from 'vitest';
import { type InitEnvironment, type InitRequest, initCluster } from '../../../src/embed/discovery/init.ts';
import type { Report } from '../../../src/embed/discovery/protocol.ts';
import { InitHandler } from '../../../src/embed/worker-thread/member/init-handler.ts';
import type { Member } from '../../../src/embed/worker-thread/member/member.ts';
import type { Connection } from '../../../src/gateway/connection.ts';
import { type Command, MODE, OP } from '../../../src/lock-table/commands/definitions.ts';
import type { FrameSocket } from '../../../src/support/frame-socket.ts';
import { silentLogger } from '../../../src/support/log.ts';
import { TableFixture } from '../../lock-table/table-fixture.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { OLD } from '../kubernetes/examples.ts';

const MINUTE = 60_000;

/** Returns a control connection to an instance without a leader, whose log consists of `log`. */
function survivor(client: string, log: readonly Command[], more: Partial<Report> = {}): FrameSocket {
  const fixture = new TableFixture();
  for (const command of log) fixture.apply(command);
  const report: Report = {
    ...{ id: client, client, directory: '.', level: 3, state: 'no-quorum', reason: null, warnings: [] },
    ...{ cluster: null, name: null, leader: null, term: 1, leaderlessMs: 0, members: [], index: 1 },
    ...{ isLeaving: false, isDiskFull: false, log: null },
    ...more,
  };
  const handler = new InitHandler({
    clock: new FakeClock(),
    log: silentLogger,
    member: { readLogs: async () => [{ cluster: OLD, index: 1, term: 1, table: fixture.table }] } as unknown as Member,
    report: () => report,
    newName: () => 'name',
    onReleased: () => {},
  });
  const [socket, connection] = [new EventEmitter(), {} as Connection];
  const respond = async (frame: string): Promise<void> => {
    const [[type, id, op, args]] = JSON.parse(frame);
    if (type !== 'admin') return;
    if (op === 'reserve') handler.reserve(connection);
    const answer = await (op === 'quarantine' ? handler.quarantine(args, connection) : { ok: true, ...report });
    socket.emit('message', JSON.stringify([['result', id, answer]]));
  };
  queueMicrotask(() => socket.emit('open'));
  return Object.assign(socket, { send: respond, terminate: () => {} }) as unknown as FrameSocket;
}

/**
 * Starts `init --replaces` with one instance for each log. Resolves to its output up to the line that begins with
 * `last`.
 */
function outputUntil(last: string, logs: readonly Command[][], pauseMs?: number): Promise<string> {
  const lines: string[] = [];
  return new Promise((resolve, reject) => {
    initCluster(
      { replaces: 'lost', force: true, pauseMs },
      {
        clock: new FakeClock(),
        discover: async () => logs.map((_, place) => `${place}`),
        dial: (client) => survivor(client, logs[Number(client)] ?? []),
        notify: (line) => {
          lines.push(line);
          if (line.startsWith(last)) resolve(lines.join('\n'));
        },
      },
    ).catch(reject);
  });
}

const open = (ttlMs: number): Command => [OP.open, 'nonce', ttlMs, 0, 0, []];

test('lockd init --replaces waits for old locks to expire as long as the longest session TTL in any surviving log requires', async () => {
  const output = await outputUntil('Waiting', [[open(15_000)], [open(6 * MINUTE)], [open(30_000)]]);
  expect(output).toContain('Waiting 7 min');
  expect(output).not.toMatch(/Warning|keyed/);
});

test("lockd init --replaces warns of an HTTP or Redis lock whose lease is longer than the command's wait for old locks to expire", async () => {
  const keyed: Command = [OP.keyedAcquire, 'key', 1, ['a'], 0, 60 * MINUTE, MODE.exclusive, 0, []];
  expect(await outputUntil('Waiting', [[open(15_000)], [keyed]])).toMatch(
    /Warning: .*keyed lease of 60 min.*--pause 4200s/,
  );
});

test('lockd init --replaces lists the locks that had no expiry, and stay reserved in the new cluster', async () => {
  const redis: Command = [OP.redisAcquire, 1, 1, 1, 0, ['forever'], 'value', 0];
  expect(await outputUntil('This lock', [[open(15_000), redis]], 0)).toContain(
    'This lock had no expiry, and is reserved until you run: lockd release forever --force',
  );
});

test.each([
  ['a', 'b'],
  ['b', 'a'],
])(
  'among instances with equal logs, lockd init --replaces creates the cluster on one with free disk space (full: %s, chosen: %s)',
  async (full, other) => {
    const line = await new Promise((resolve, reject) => {
      initCluster(
        { replaces: 'lost', force: true, pauseMs: 0 },
        {
          clock: new FakeClock(),
          discover: async () => ['a', 'b'],
          dial: (client) => survivor(client, [], { isDiskFull: client === full }),
          notify: (text) => {
            if (text.startsWith('Recovering')) resolve(text);
          },
        },
      ).catch(reject);
    });
    expect(line).toContain(`from the log of ${other}.`);
  },
);

describe('init with an unreachable instance', () => {
  function init(request: InitRequest, more: Partial<InitEnvironment> = {}) {
    return initCluster(request, {
      clock: new FakeClock(),
      discover: async () => ['up', 'down'],
      dial: (client) => (client === 'up' ? survivor(client, []) : expect.unreachable('no route')),
      notify: () => {},
      ...more,
    });
  }

  test('lockd init fails if an instance is unreachable', async () => {
    await expect(init({})).rejects.toMatchObject({ code: 'unreachable' });
  });

  test('lockd init --replaces fails without confirmation if an instance is unreachable, and the error names that instance', async () => {
    const message = expect.stringContaining('unreachable instances: down (');
    await expect(init({ replaces: 'lost' })).rejects.toMatchObject({ code: 'unreachable', message });
    const declined = init({ replaces: 'lost' }, { confirm: async () => false });
    await expect(declined).rejects.toMatchObject({ code: 'unconfirmed', message });
  });

  test('lockd init --replaces lists an unreachable instance, and continues without --force once the operator confirms', async () => {
    const lines: string[] = [];
    const confirm = async (): Promise<boolean> => lines.join().includes('may be voters too: down (');
    await new Promise<void>((resolve, reject) => {
      const notify = (line: string): void => (line.startsWith('Waiting') ? resolve() : void lines.push(line));
      init({ replaces: 'lost' }, { confirm, notify }).catch(reject);
    });
    expect(lines).toContainEqual(expect.stringContaining('may be voters too: down ('));
  });
});

describe('init with instances that have a record of a cluster', () => {
  const remembers = (id: string) => ({
    cluster: { id, family: id, firstIndex: 1, replaces: null },
    isRemembered: true,
  });

  /**
   * Runs `lockd init --force` on instances that remember these clusters. Resolves when its initial checks have passed.
   */
  function check(request: InitRequest, clusterIds: readonly string[]): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const dial = (client: string) => survivor(client, [], remembers(client));
      const environment = { clock: new FakeClock(), discover: async () => clusterIds, dial, notify: resolve };
      initCluster({ ...request, force: true }, environment).catch(reject);
    });
  }

  test.each([{}, { replaces: 'mistyped' }])(
    'lockd init --force with the options %o is refused if an instance remembers a cluster that --replaces does not name',
    async (request) => {
      const message = expect.stringContaining('--replaces x');
      await expect(check(request, ['x'])).rejects.toMatchObject({ code: 'initialized', message });
    },
  );

  test('an instance that only remembers an unrelated cluster does not prevent lockd init --replaces', async () => {
    await expect(check({ replaces: 'x' }, ['x', 'y'])).resolves.toContain('voters of cluster x');
  });
});

test('lockd init refuses two instances that advertise the same address, even with --force', async () => {
  const dial = (client: string) => survivor(client, [], { client: 'wss://172.17.0.2:7101' });
  const environment = { clock: new FakeClock(), discover: async () => ['a', 'b'], dial, notify: () => {} };
  const message = expect.stringMatching(/172\.17\.0\.2:7101.*`advertise`/);
  await expect(initCluster({ force: true }, environment)).rejects.toMatchObject({ code: 'same-address', message });
});
