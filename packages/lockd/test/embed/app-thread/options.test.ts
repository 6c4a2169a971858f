import { resolve } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { type EmbedOptions, parseOptions } from '../../../src/embed/app-thread/options.ts';
import { defaultFailureDomain } from '../../../src/embed/discovery/locate.ts';

const secret = 'a'.repeat(32);
const settingsOf = (options: object) => parseOptions({ secret, ...options } as EmbedOptions).settings;

describe('the options of embed', () => {
  test('the `peers` list of embed() accepts hosts, ports and IPv6 addresses, and drops duplicates', () => {
    const addresses = [
      { host: 'a', port: 8000 },
      { host: '10.0.0.5', port: 9000 },
      { host: '::1', port: 8000 },
    ];
    for (const peers of ['a, 10.0.0.5:9000,[::1],a:8000,', ['a', '10.0.0.5:9000', '[::1]:8000']])
      expect(settingsOf({ peers, port: '8000' }).peers).toEqual({ type: 'list', addresses });
  });

  test.each([
    ['peers', 'this-machine'],
    ['peers', 'kubernetes:app=shop'],
    ['peers', 'dns:shop'],
    ['peers', 'a, b:8000,[::1]'],
    ['port', '8000'],
    ['port', ''],
    ['host', '10.0.0.5'],
    ['host', ''],
    ['advertise', '10.0.0.5:9000'],
    ['failureDomain', 'zone/machine'],
  ])('`%s` ignores the quotes that an env file leaves around %j', (option, value) => {
    for (const quoted of [`"${value}"`, ` '${value}'\r`])
      expect(settingsOf({ peers: 'a', [option]: quoted })).toEqual(settingsOf({ peers: 'a', [option]: value }));
  });

  test('the error for a very long value does not repeat it whole', () => {
    expect(() => settingsOf({ peers: 'a', host: 'a b'.repeat(50_000) })).toThrow(/^`host` .{1,2000}$/);
  });

  test('the entries of `peers` may have quotes, and a pair of quotes alone counts as missing', () => {
    for (const peers of ['"a","b"', '"a,b"'.split(',')])
      expect(settingsOf({ peers })).toEqual(settingsOf({ peers: 'a,b' }));
    expect(() => settingsOf({ peers: '""' })).toThrow('`peers` is missing');
  });

  test('the error for missing peers mentions `next build` during a Next.js build', () => {
    vi.stubEnv('NEXT_PHASE', 'phase-production-build');
    expect(() => settingsOf({ peers: undefined })).toThrow('during next build');
    expect(settingsOf({ peers: 'this-machine' }).peers).toEqual({ type: 'this-machine' });
  });

  test('the `peers` value dns:NAME is a DNS name, but dns:PORT is the host "dns" with a port', () => {
    expect(settingsOf({ peers: ' dns:shop ' })).toMatchObject({ peers: { type: 'dns', name: 'shop' }, port: 7101 });
    expect(settingsOf({ peers: 'dns:8000' }).peers).toMatchObject({ addresses: [{ host: 'dns', port: 8000 }] });
  });

  test('the result of a `peers` function is parsed at each call', async () => {
    const { peers } = settingsOf({
      peers: vi.fn<() => Promise<string[]>>().mockResolvedValueOnce(['a']).mockResolvedValueOnce([]),
    });
    if (peers.type !== 'function') throw new Error(peers.type);
    expect(await peers.list()).toEqual([{ host: 'a', port: 7101 }]);
    expect(await peers.list()).toEqual([]);
    await expect(peers.list()).rejects.toThrow('the result of `peers` must be a string or an array');
  });

  test('the default data directory of embed() is named after the `peers` mode, the port and the host', () => {
    vi.stubEnv('XDG_STATE_HOME', '/state');
    expect(settingsOf({ peers: 'this-machine', host: 'ignored', secret: 'ignored' })).toMatchObject({
      dataDir: '/state/lockd/this-machine-7100',
      host: undefined,
      secrets: [],
    });
    expect(settingsOf({ peers: 'a' }).dataDir).toBe('/state/lockd/cluster-7101');
    expect(settingsOf({ peers: 'a', port: 9, host: '[fd00::1]' }).dataDir).toBe('/state/lockd/cluster-9-fd00__1');
  });

  test.each([
    [' 10.0.0.5 ', { host: '10.0.0.5', port: 8000 }],
    ['web-1.example:9000', { host: 'web-1.example', port: 9000 }],
    ['fd00::1', { host: 'fd00::1', port: 8000 }],
    ['[fd00::1]:9000', { host: 'fd00::1', port: 9000 }],
  ])(
    'the value %j of embed()’s `advertise` option sets the advertised address, and the default port for `peers`',
    (advertise, address) => {
      expect(settingsOf({ peers: 'a', port: 8000, advertise })).toMatchObject({
        port: 8000,
        advertise: address,
        peers: { addresses: [{ host: 'a', port: address.port }] },
      });
    },
  );

  test('if `advertise` is set, embed() accepts a wildcard `host`, which does not change the default data directory', () => {
    const { dataDir } = settingsOf({ peers: 'a' });
    expect(settingsOf({ peers: 'a', advertise: 'a', host: '0.0.0.0' })).toMatchObject({ host: '0.0.0.0', dataDir });
  });

  test("embed() trims `advertise` and `failureDomain`, and ignores them if they are empty or peers is 'this-machine'", () => {
    const unset = { advertise: undefined, node: { failureDomain: undefined } };
    expect(settingsOf({ peers: 'a', failureDomain: ' eu-1a / web-3\n' }).node.failureDomain).toBe('eu-1a/web-3');
    expect(settingsOf({ peers: 'a', advertise: ' ', failureDomain: '' })).toMatchObject(unset);
    expect(settingsOf({ peers: 'this-machine', advertise: '?', failureDomain: '//' })).toMatchObject(unset);
  });

  test('the default failure domain is the advertised host, and there is none on loopback', () => {
    const domains = ['10.0.0.5', 'Web-1', '127.0.0.2', '::1'].map((host) => defaultFailureDomain({ host, port: 1 }));
    expect(domains).toEqual(['10.0.0.5', 'web-1', undefined, undefined]);
  });

  test.each(['this-machine', 'a'])(
    'with the peers %s, a relative dataDir is refused with its absolute path',
    (peers) => {
      const advised = `Set \`dataDir: ${JSON.stringify(resolve('locks'))}\``;
      expect(() => settingsOf({ peers, dataDir: './locks' })).toThrow(advised);
      expect(settingsOf({ peers, dataDir: resolve('locks') }).dataDir).toBe(resolve('locks'));
    },
  );

  test.each<[object, string]>([
    [{ advertise: '0.0.0.0' }, 'the other instances cannot connect'],
    [{ advertise: 'localhost' }, 'the other instances cannot connect'],
    [{ advertise: 'undefined:7101' }, 'is a variable not set?'],
    [{ advertise: '8101' }, 'expected HOST or HOST:PORT'],
    [{ advertise: '8101:7101' }, '`advertise`'],
    [{ advertise: ':8101' }, 'expected HOST:PORT'],
    [{ advertise: 'a,b' }, '`advertise`'],
    [{ advertise: 'wss://a:7101' }, 'expected HOST or HOST:PORT'],
    [{ advertise: 'a:65500' }, 'from 1 to 65435'],
    [{ advertise: 8101 }, '`advertise` must be a string'],
    [{ failureDomain: 'undefined/web-1' }, 'is a variable not set?'],
    [{ failureDomain: '$(NODE_NAME)' }, 'is a variable not set?'],
    [{ failureDomain: 'zone/' }, 'a name is missing'],
    [{ failureDomain: 'region/zone/web-1' }, 'expected MACHINE or ZONE/MACHINE'],
    [{ failureDomain: 'zone,web-1' }, 'without spaces or commas'],
    [{ peers: undefined }, '`peers` is missing, and has no default'],
    [{ peers: [] }, '`peers` is empty'],
    [{ peers: 3 }, '`peers` must be a string or an array of strings'],
    [{ peers: 'This Machine' }, 'must be spelled like this'],
    [{ peers: 'dns:a,dns:b' }, 'cannot be part of a list'],
    [{ peers: 'dns:' }, 'expected dns:NAME'],
    [{ peers: 'dns:a:7101' }, 'set the port with `port`'],
    [{ peers: 'ws://user:password@a:7101' }, '`peers` "ws://a:7101": expected HOST or HOST:PORT'],
    [{ peers: 'n1=a:7201' }, 'expected HOST or HOST:PORT'],
    [{ peers: 'fd00::1' }, 'expected [HOST]:PORT'],
    [{ peers: 'a:65436' }, 'from 1 to 65435'],
    [{ port: 0 }, '`port` must be a whole number from 1 to 65435'],
    [{ port: 'tcp://10.0.0.1:7101' }, '`port` must be a whole number'],
    [{ host: '0.0.0.0' }, 'wildcard'],
    [{ host: 'a:7101' }, 'set the port with `port`'],
    [{ secret: undefined }, '`secret` is required'],
    [{ secret: 'short' }, '`secret` has 5 characters, but needs 32'],
    [{ secret: `,${secret}` }, 'its entry 1 has 0 characters'],
    [{ dataDir: '~/locks' }, 'only a shell expands ~'],
    [{ endpoints: ['a'] }, 'embed has no option `endpoints`'],
    [{ data_dir: '/locks' }, 'embed has no option `data_dir`: did you mean `dataDir`?'],
    [{ peers: undefined, peer: 'a' }, 'did you mean `peers`?'],
    [{ PORT: 8000 }, 'did you mean `port`?'],
    [{ logger: {} }, 'did you mean `log`?'],
    [{ log: () => {} }, '`log` must have the methods'],
  ])('embed() rejects the invalid options %j with an explanation', (options, message) => {
    expect(() => settingsOf({ peers: 'a', ...options })).toThrow(message);
  });
});

test('minVoters is 1 or 3, also as text; one machine ignores it, and pods reject 3', () => {
  const parsed = (minVoters: unknown, peers = 'dns:shop') =>
    parseOptions({ peers, secret: 's'.repeat(32), minVoters: minVoters as number }).settings.node.minVoters;
  for (const value of [3, '3', ' 3\n', '"3"', "'3'"]) expect(parsed(value)).toBe(3);
  for (const value of [1, '1', '"1"']) expect(parsed(value)).toBe(1);
  for (const value of ['', '""', null, undefined]) expect(parsed(value)).toBeUndefined();
  expect(parsed(1, 'kubernetes:app=shop')).toBe(1);
  for (const value of [0, 2, 5, 'three', true, [3], Number.NaN]) expect(() => parsed(value)).toThrow('must be 1 or 3');
  expect(parsed(3, 'this-machine')).toBeUndefined();
  expect(() => parsed(3, 'kubernetes:app=shop')).toThrow('StatefulSet');
});

describe('autoInit', () => {
  test('it implies minVoters: 3, and one machine ignores it', () => {
    for (const minVoters of [undefined, '', 3])
      expect(settingsOf({ peers: 'a,b,c', autoInit: true, minVoters })).toMatchObject({
        autoInit: true,
        node: { minVoters: 3 },
      });
    for (const [peers, autoInit] of [
      ['this-machine', true],
      ['dns:shop', false],
      ['a,b,c', undefined],
    ])
      expect(settingsOf({ peers, autoInit })).toEqual(settingsOf({ peers }));
  });

  test.each([
    [{ peers: 'a,b,b' }, /three or more addresses, but `peers` has 2.*lockd init/],
    [{ peers: 'dns:shop' }, /DNS can omit a running cluster.*lockd init/],
    [{ peers: () => ['a', 'b', 'c'] }, /a function can omit a running cluster.*lockd init/],
    [{ peers: 'kubernetes:app=shop' }, /the pods create their cluster anyway/],
    [{ minVoters: 1 }, /implies `minVoters: 3`/],
    [{ autoInit: 'yes' }, /must be true or false/],
  ])('it is rejected with %j', (options, message) => {
    expect(() => settingsOf({ peers: 'a,b,c', autoInit: true, ...options })).toThrow(message);
  });

  test.each([
    ['true', true],
    ['"true" ', true],
    ['false', undefined],
    ['', undefined],
  ])('the string %j of a variable means %s', (given, autoInit) => {
    expect(settingsOf({ peers: 'a,b,c', autoInit: given as never }).autoInit).toBe(autoInit);
  });
});

test.each([
  ['autoinit', 'autoInit'],
  ['auto_init', 'autoInit'],
  ['init', 'autoInit'],
  ['bootstrap', 'autoInit'],
  ['minvoters', 'minVoters'],
  ['minVoter', 'minVoters'],
  ['advertiseHost', 'advertise'],
  ['zone', 'failureDomain'],
  ['releaseOnCrash', 'onCrash'],
])('embed() refuses the option `%s`, and suggests `%s`', (name, meant) => {
  expect(() => settingsOf({ peers: 'a,b,c', [name]: true })).toThrow(
    `embed has no option \`${name}\`: did you mean \`${meant}\`?`,
  );
});
