import { afterEach, beforeEach, expect, type MockInstance, test, vi } from 'vitest';
import { parseInitialCluster } from '../../../src/config/config.ts';
import { checkConfiguration } from '../../../src/config/settings.ts';
import { createNode, type NodeConfiguration } from '../../../src/index.ts';

const CONFIGURATION: NodeConfiguration = {
  name: 'n1',
  dataDir: '/nowhere',
  listenClient: { host: '127.0.0.1', port: 0 },
  listenPeer: { host: '127.0.0.1', port: 0 },
  initialCluster: new Map([['n1', '127.0.0.1:7201']]),
};

let warnings: MockInstance<typeof process.emitWarning>;
beforeEach(() => {
  warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
});
afterEach(() => warnings.mockRestore());

test.each([
  [{ name: 'n2' }, /^`initialCluster` does not include this node: .* or correct `name`; .* uses `join` instead$/],
  [{ listenClient: { host: '0.0.0.0', port: 1 } }, /: set `clientToken` or `clientTls.ca`, or `insecureListen` if/],
  [{ electionTimeoutMs: 5 }, /^`electionTimeoutMs` 5: /],
  [{ clientTokens: [] }, /^`clientTokens` is empty/],
])('the error of createNode() for the invalid options %j names options, not CLI flags', async (wrong, message) => {
  await expect(createNode({ ...CONFIGURATION, ...wrong })).rejects.toMatchObject({
    name: 'NodeStartError',
    code: 'configuration',
    message: expect.stringMatching(message) as string,
  });
});

test('a createNode() option of the wrong type causes a configuration error that names the option', () => {
  const odd = [
    true,
    7,
    'false',
    null,
    Symbol('s'),
    1n,
    () => {},
    {},
    Object.create(null),
    [7],
    new Array(2),
    new Set(['n1']),
  ];
  const maps = [new Map([['n1', 7]]), new Map([[Symbol('s'), 'a:1']])];
  const optional = [
    ...['advertiseClient', 'advertisePeer', 'join', 'found', 'moved', 'electionTimeoutMs', 'heartbeatMs'],
    ...['snapshotMinBytes', 'clusterLevel', 'clientToken', 'clientTokens', 'clientTokenFiles', 'allowOrigins'],
    ...['clientTls', 'peerTls', 'insecureListen', 'insecurePeerListen'],
  ];
  for (const key of [...Object.keys(CONFIGURATION), ...optional]) {
    const check = (value: unknown) => () => checkConfiguration({ ...CONFIGURATION, [key]: value });
    for (const value of [...odd, ...maps]) expect(check(value)).not.toThrow(TypeError);
    expect(check(Symbol('s'))).toThrow(`\`${key}\``);
  }
  expect(() => checkConfiguration({ ...CONFIGURATION, moved: 'false' as never })).toThrow(
    '`moved` must be true or false',
  );
});

test('an --initial-cluster list with two million spaces is parsed without hanging', () => {
  const spaces = ' '.repeat(1_000_000);
  expect([...parseInitialCluster(`n1 = a:1${spaces}n2${spaces}=b:1`).keys()]).toEqual(['n1', 'n2']);
});

test.each([
  [{ electionTimeout: 500 }, {}, 'no setting `electionTimeout`: did you mean `electionTimeoutMs`?'],
  [{ secert: 'x' }, {}, 'no setting `secert`: did you mean `secret`?'],
  [{ onFatal: 1 }, {}, 'no setting `onFatal`: pass it in the second argument'],
  [{ _: [] }, {}, 'no setting `_`: it takes name, '],
  [{}, { secret: 'x' }, 'no option `secret`: pass it in the first argument'],
  [{}, { onfatal: 1 }, 'no option `onfatal`: did you mean `onFatal`?'],
  [{}, { thread: 'main' }, "`thread` must be 'own' or 'caller'"],
  [{ zebra: undefined, dataDir: '' }, {}, '`dataDir` is empty'],
])('createNode() refuses the settings %j with the options %j', async (settings, options, message) => {
  await expect(createNode({ ...CONFIGURATION, ...settings }, options as never)).rejects.toMatchObject({
    code: 'configuration',
    message: expect.stringContaining(message),
  });
});

test('createNode() warns about a new dataDir that starts with an unexpanded ~', async () => {
  const wrong = { dataDir: '~/lockd', electionTimeoutMs: 5 };
  await expect(createNode({ ...CONFIGURATION, ...wrong })).rejects.toThrow('`electionTimeoutMs`');
  expect(warnings.mock.calls).toMatchObject([
    [expect.stringMatching(/^`dataDir` "~\/lockd": .*use an absolute path/), {}],
  ]);
});
