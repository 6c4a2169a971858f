import { once } from 'node:events';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { LOCKD_BIN, lockd } from '@lockd/testkit';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { TestNodes } from '../support/nodes.ts';

describe('a name that begins with a dash, after --', () => {
  let cluster: TestNodes;
  let endpoints: readonly string[];
  /** Listens at the peer address of the node -x. */
  let peer: Server;
  beforeAll(async () => {
    peer = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
    await once(peer, 'listening');
    cluster = await TestNodes.start(1);
    endpoints = ['--endpoints', (await cluster.leader()).clientUrl];
  });
  afterAll(async () => {
    await cluster.stop();
    peer.close();
  });

  test('lockd run, inspect, ls and release accept a lock name that starts with a dash if it follows --', {
    tags: 'thorough',
  }, async () => {
    const commands = ['inspect "$2" "$3" -- -x', 'ls "$2" "$3" -- -', 'release --force "$2" "$3" -- -y'];
    const script = commands.map((command) => `"$0" "$1" ${command}`).join(' && ');
    const words = ['sh', '-c', script, process.execPath, LOCKD_BIN, ...endpoints];
    const run = await lockd('run', ...endpoints, '-n', '--', '-x', '--', ...words);
    expect([run.code, run.stderr]).toEqual([0, '']);
    expect(run.stdout.split('\n')).toEqual([
      '-x: lock',
      expect.stringContaining('held (exclusive)'),
      expect.stringMatching(/^-x {2}1 held/),
      'nobody holds -y',
      '',
    ]);
  });

  test('lockd member and transfer-leader accept a node name that starts with a dash if it follows --', {
    tags: 'thorough',
  }, async () => {
    const address = `127.0.0.1:${(peer.address() as AddressInfo).port}`;
    const commands = [['member', 'add', '--peer', address], ['member', 'promote'], ['transfer-leader']];
    for (const command of [...commands, ['member', 'remove'], ['member', 'replace']]) {
      const { stdout, stderr } = await lockd(...command, ...endpoints, '--', '-x');
      expect(stdout + stderr).toContain('-x');
      expect(stderr).not.toContain('unknown option');
    }
  });

  test.each([[['--', 'true']], [['--']], [['-n', '--', 'true', 'x']]])(
    'lockd run reports a missing lock name for the arguments %j',
    async (words) => {
      const { code, stderr } = await lockd('run', ...endpoints, ...words);
      expect([code, stderr]).toEqual([64, expect.stringContaining('the name of the lock is missing')]);
    },
  );

  test("the CLI's error for an unknown flag omits the flag's value, which may be a secret", async () => {
    const { code, stderr } = await lockd('ls', ...endpoints, '--credentails=SECRET\u001b[31m');
    expect([code, stderr]).toEqual([64, expect.stringContaining("'--credentails=…'")]);
    expect(stderr).not.toContain('SECRET');
  });
});

test.each([
  ['release', 'x', '—force'],
  ['run', 'x', '–', 'true'],
])(
  'the CLI points out a typographic dash that was typed instead of a hyphen (command line: lockd %s %s %s)',
  async (...words) => {
    const { code, stderr } = await lockd(...words);
    expect([code, stderr]).toEqual([
      64,
      expect.stringContaining(`"${words[2]}" starts with a typographic dash, not a hyphen`),
    ]);
  },
);
