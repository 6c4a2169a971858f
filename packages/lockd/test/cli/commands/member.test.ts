import { jsonCodec } from '@lockd/client/protocol';
import { freePorts } from '@lockd/testkit';
import { afterEach, expect, test, vi } from 'vitest';
import { WebSocketServer } from 'ws';
import { promoteMember, removeMember, replaceMember } from '../../../src/cli/commands/member.ts';
import { Settings } from '../../../src/cli/common/settings.ts';
import { runMain } from '../../support/run-main.ts';

let server: WebSocketServer | undefined;
afterEach(() => server?.close());

test.each([{ peer: 'host3' }, { peer: 'host2:7201' }, { client: 'ws://[host3' }])(
  'lockd member replace removes no member if the new address is invalid or in use (arguments %j)',
  async (given) => {
    const [port] = (await freePorts(1)) as [number];
    const asked: unknown[] = [];
    server = new WebSocketServer({ host: '127.0.0.1', port, handleProtocols: () => jsonCodec.subprotocol });
    server.on('connection', (socket) => {
      const members = ['n2', 'n3'].map((name) => ({ name, peer: `host${name.slice(1)}:7201` }));
      socket.on('message', (data) => {
        const [[kind, , op]] = JSON.parse((data as Buffer).toString()) as [unknown[]];
        if (kind !== 'admin') return;
        asked.push(op);
        socket.send(JSON.stringify([['result', 1, { ok: op === 'member-list', reason: 'refused', members }]]));
      });
    });
    const settings = new Settings({ endpoints: `ws://127.0.0.1:${port}`, ...given }, {});
    await expect(replaceMember('n3', settings)).rejects.toMatchObject({ exitCode: 64 });
    expect(asked).toEqual(['member-list']);
  },
);

test('lockd member promote ignores a LOCKD_WAIT duration, which is meant for lockd run', async () => {
  const [port] = (await freePorts(1)) as [number];
  server = new WebSocketServer({ host: '127.0.0.1', port, handleProtocols: () => jsonCodec.subprotocol });
  server.on('connection', (socket) => socket.send(JSON.stringify([['result', 1, { ok: true }]])));
  const settings = new Settings({ endpoints: `ws://127.0.0.1:${port}`, output: 'json' }, { LOCKD_WAIT: '60' });
  expect(await promoteMember('n3', settings)).toBe(0);
});

test('lockd member remove warns that the cluster tolerates no failure if only two voters remain', async () => {
  const [port] = (await freePorts(1)) as [number];
  server = new WebSocketServer({ host: '127.0.0.1', port, handleProtocols: () => jsonCodec.subprotocol });
  const voters = ['n1', 'n2', 'n4'];
  server.on('connection', (socket) => socket.send(JSON.stringify([['result', 1, { ok: true, voters }]])));
  const settings = new Settings({ endpoints: `ws://127.0.0.1:${port}` }, {});
  const said = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  await removeMember('n5', settings);
  voters.pop();
  await removeMember('n4', settings);
  const lines = said.mock.calls.map(([line]) => String(line));
  said.mockRestore();
  expect(lines.map((line) => line.includes('only while both n1 and n2 are running'))).toEqual([false, true]);
});

const OLD = { name: 'n3', peer: 'old:7201', instance: 'first' };
const NEW = { name: 'n3', peer: 'new:7201', instance: 'second' };

test.each([
  {
    when: 'it repeats a finished replacement',
    before: [NEW],
    after: { ...NEW, advertisedPeer: '10.0.0.4:7201' },
    code: 0,
    words: 'n3 at 10.0.0.4:7201 has a data directory that was a member before',
  },
  {
    when: 'it was interrupted after the removal',
    before: [],
    after: { ...OLD, advertisedPeer: OLD.peer },
    code: 0,
    words: 'cannot tell whether n3 at old:7201 has a new',
  },
  {
    when: 'it was interrupted before the registration',
    before: [{ ...NEW, instance: null }],
    after: NEW,
    code: 0,
    words: 'cannot tell whether n3 has a new',
  },
  {
    when: 'the machine that an earlier run has replaced rejoins',
    before: [NEW],
    after: { ...OLD, advertisedPeer: OLD.peer, isReadmitted: true },
    code: 0,
    words: 'n3 at old:7201 has a data directory that was a member before',
  },
  {
    when: 'the node has moved with its data',
    before: [OLD],
    after: { ...OLD, advertisedPeer: NEW.peer },
    code: 0,
    words: 'was a member before',
  },
  {
    when: 'the old node rejoins under a leader that reports no advertised address',
    before: [OLD],
    after: OLD,
    code: 1,
    words: 'n3 was not replaced',
  },
  {
    when: 'the node has moved with its data under a leader that reports no advertised address',
    before: [OLD],
    after: OLD,
    code: 1,
    words:
      'This command has restored its address, old:7201. If the node has moved with its data, run: lockd member add n3 --peer new:7201',
  },
])('lockd member replace claims no new data directory if $when', async ({ before, after, code, words }) => {
  const [port] = (await freePorts(1)) as [number];
  const lists = [before, [after]];
  server = new WebSocketServer({ host: '127.0.0.1', port, handleProtocols: () => jsonCodec.subprotocol });
  server.on('connection', (socket) => {
    socket.on('message', (data) => {
      const [[kind, , op]] = JSON.parse((data as Buffer).toString()) as [unknown[]];
      const members = op === 'member-list' ? lists.shift() : undefined;
      if (kind === 'admin') socket.send(JSON.stringify([['result', 1, { ok: true, members }]]));
    });
  });
  expect(await runMain('member', 'replace', 'n3', '--peer', NEW.peer, '--endpoints', `127.0.0.1:${port}`)).toEqual({
    code,
    stdout: code === 0 ? 'n3 is a voter again.\n' : '',
    stderr: expect.stringContaining(words),
  });
});
