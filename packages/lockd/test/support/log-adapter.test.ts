import { Console } from 'node:console';
import { Writable } from 'node:stream';
import { connect, type LockClient } from '@lockd/client';
import { adaptLogger } from '@lockd/client/node';
import { neighbouringPorts, until } from '@lockd/testkit';
import { pino } from 'pino';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import winston from 'winston';
import { NodeService } from '../../src/node/node-service.ts';
import { createLogger, type Logger } from '../../src/support/log.ts';
import { testCluster } from '../../src/testing/index.ts';
import { temporaryDirectory } from '../embed/helpers.ts';
import { builtPackage, configurations } from './embedded.ts';

let lines: string[];
let stream: Writable;
beforeEach(() => {
  lines = [];
  stream = new Writable({
    write(line, _encoding, done) {
      lines.push(String(line));
      done();
    },
  });
});

const entryWith = async (text: string): Promise<unknown> =>
  JSON.parse(await until('the entry', () => lines.find((line) => line.includes(text))));
const ofWinston = () =>
  winston.createLogger({ defaultMeta: { name: 'shop' }, transports: [new winston.transports.Stream({ stream })] });
const swapping: pino.LoggerOptions['hooks'] = {
  logMethod(args, method) {
    Reflect.apply(method, this, args.toReversed());
  },
};

test.each<[string, () => Logger, string, number | string]>([
  ['pino', () => pino({ name: 'shop' }, stream), 'msg', 40],
  ['a child of pino', () => pino(stream).child({ name: 'shop' }).child({ part: 'locks' }), 'msg', 40],
  [
    'pino with a hook that swaps the arguments',
    () => pino({ hooks: swapping, messageKey: 'text' }, stream).child({ name: 'shop' }),
    'text',
    40,
  ],
  ['winston', ofWinston, 'message', 'warn'],
  ['a child of winston', () => ofWinston().child({ part: 'locks' }), 'message', 'warn'],
  [
    'createLogger',
    () => createLogger({ level: 'info', format: 'json', name: 'shop', write: (line) => void lines.push(line) }),
    'message',
    'warn',
  ],
])('%s keeps the message, all fields, and its own keys of the same names', async (_, create, messageKey, level) => {
  const log = adaptLogger(adaptLogger(create()));
  for (const message of ['joined', 'at fe80::1%docker0']) {
    log.warn(message, { lock: 'a', name: 'n1', level: 3, [messageKey]: 'other' });
    const renamed = { lockd_name: 'n1', lockd_level: 3, [`lockd_${messageKey}`]: 'other' };
    expect(await entryWith(message)).toMatchObject({
      [messageKey]: message,
      level,
      name: 'shop',
      lock: 'a',
      ...renamed,
    });
  }
  log.warn('no fields');
  expect(await entryWith('no fields')).toMatchObject({ [messageKey]: 'no fields' });
});

test('a change of the level of pino takes effect', () => {
  const own = pino(stream);
  const log = adaptLogger(own);
  log.debug('before');
  own.level = 'debug';
  log.debug('after');
  expect(lines).toEqual([expect.stringContaining('after')]);
});

test('console keeps the fields after a percent sign, and prints nothing for absent fields', () => {
  const log = adaptLogger(new Console({ stdout: stream, colorMode: false }));
  log.info('at fe80::1%docker0', { lock: 'a' });
  log.info('100%', undefined);
  expect(lines).toEqual(["at fe80::1%docker0 { lock: 'a' }\n", '100%\n']);
});

const AUDITED = { lock: 'a', reason: 'hangs' };

async function steal(open: () => Promise<LockClient>): Promise<void> {
  await using holder = await open();
  await using operator = await open();
  await holder.acquire('a');
  await operator.acquire('a', { steal: true, metadata: { reason: 'hangs' } });
  await operator.close({ force: true });
  await holder.close({ force: true });
}

test('embed writes the fields of an audit line to pino', async () => {
  const { embed } = await builtPackage();
  const port = await neighbouringPorts(101);
  const options = { peers: 'this-machine', dataDir: temporaryDirectory(), port, log: pino(stream) };
  await steal(() => embed(options));
  expect(await entryWith('steals')).toMatchObject(AUDITED);
});

test.each(['own', 'caller'] as const)(
  'createNode with the thread %j writes the fields of an audit line to pino',
  async (thread) => {
    const { createNode } = await builtPackage();
    const { members, remove } = await configurations(1);
    const node = await createNode(members[0] ?? expect.unreachable(), { thread, log: pino(stream) });
    onTestFinished(() => node.stop().then(remove));
    await steal(() => connect({ transport: node.localTransport() }));
    expect(await entryWith('steals')).toMatchObject(AUDITED);
  },
);

test('NodeService writes the fields of an audit line to pino', async () => {
  const open = NodeService.open.bind(NodeService);
  vi.spyOn(NodeService, 'open').mockImplementation((configuration, environment) =>
    open(configuration, { ...environment, log: pino(stream) }),
  );
  await using cluster = await testCluster();
  await steal(() => cluster.connect());
  expect(await entryWith('steals')).toMatchObject(AUDITED);
});
