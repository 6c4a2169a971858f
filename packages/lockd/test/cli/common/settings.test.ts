import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { accessOf } from '../../../src/cli/client/access.ts';
import { Settings, tokenSettings } from '../../../src/cli/common/settings.ts';
import { clientUrl } from '../../../src/config/addresses.ts';
import { dataDirectory, parseHostPort, parseInitialCluster, siteOf } from '../../../src/config/config.ts';
import { flag } from '../../../src/config/flag.ts';
import { checkConfiguration, type NodeConfiguration } from '../../../src/config/settings.ts';

describe('settings', () => {
  test('a CLI flag takes precedence over the environment variable, which takes precedence over the config file', () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockd-settings-'));
    const config = join(directory, 'lockd.json');
    writeFileSync(config, JSON.stringify({ name: 'file', 'data-dir': 'file', heartbeat: 50, restart: true }));
    const settings = new Settings({ config, name: 'flag' }, { LOCKD_NAME: 'variable', LOCKD_DATA_DIR: 'variable' });
    expect(settings.text('name')).toBe('flag');
    expect(settings.text('data-dir')).toBe('variable');
    expect(settings.integer('heartbeat')).toBe(50);
    expect(settings.flag('restart')).toBe(true);
    expect(settings.flag('insecure-listen')).toBe(false);
    rmSync(directory, { recursive: true });
  });

  test('a CLI setting that is declared as flag-only ignores its environment variable', () => {
    const environment = { LOCKD_FORCE: 'true', LOCKD_LEARNER: 'true' };
    const declared = [flag('--force', '', { sources: ['flag'] }), flag('--learner', '')];
    const settings = new Settings({}, environment, undefined, declared);
    expect([settings.flag('force'), settings.flag('learner')]).toEqual([false, true]);
    expect(new Settings({ force: true }, {}, undefined, declared).flag('force')).toBe(true);
  });

  test('a config file may contain arrays, but no unknown keys', () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockd-settings-'));
    const config = join(directory, 'lockd.json');
    writeFileSync(config, JSON.stringify({ endpoints: ['ws://a', 'ws://b'], electionTimeout: 1000 }));
    expect(new Settings({ config }, {}).list('endpoints')).toEqual(['ws://a', 'ws://b']);
    expect(() => new Settings({ config }, {}, new Set(['endpoints', 'election-timeout']))).toThrow(/"electionTimeout"/);
    rmSync(directory, { recursive: true });
  });

  test('a config file may start with a byte order mark, and an empty LOCKD_CONFIG is ignored', () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockd-settings-'));
    const config = join(directory, 'lockd.json');
    writeFileSync(config, '\uFEFF{\r\n  "name": "n1"\r\n}\r\n');
    expect(new Settings({}, { LOCKD_CONFIG: config }).text('name')).toBe('n1');
    expect(new Settings({}, { LOCKD_CONFIG: '' }).text('name')).toBeUndefined();
    rmSync(directory, { recursive: true });
  });

  test('a config file may have comments, trailing commas, extra spaces and keys in any case', () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockd-settings-'));
    const config = join(directory, 'lockd.json');
    const read = (text: string): Settings => {
      writeFileSync(config, text);
      return new Settings({ config }, {}, new Set(['name', 'data-dir', 'heartbeat', 'restart', 'log-format']));
    };
    const settings = read(`{
      // The first of three, /* really.
      "Name": "n1 // \\"no, comment\\",}", /* and
      two lines */ " data_dir ": "/var/lib/lockd",
      "heartbeat": " 50 ",
      "Restart": "True", "log-format": "JSON", // the last one
    }`);
    expect(settings.text('name')).toBe('n1 // "no, comment",}');
    expect(settings.text('data-dir')).toBe('/var/lib/lockd');
    expect([settings.integer('heartbeat'), settings.flag('restart')]).toEqual([50, true]);
    expect(settings.oneOf('log-format', ['human', 'json'])).toBe('json');
    expect(() => read('{ // a comment\n  "name": "n1", "heartbeat" }')).toThrow(/line 2, column 29/);
    expect(() => read('{ "name": "n1", "NAME": "n2" }')).toThrow(/"NAME" is set twice/);
    expect(read('{ "name": "n1", "NAME": "n1" }').text('name')).toBe('n1');
    // Of a duplicate key, the last value counts.
    expect(read('{ "name": "n1", "name": "n2" }').text('name')).toBe('n2');
    expect(read('\uFEFF{\r\n"name": "a\u00a0b"\r\n}').text('name')).toBe('a\u00a0b');
    rmSync(directory, { recursive: true });
  });

  test.each([
    ['{"client-token": hunter2-long-secret}', /not JSON at line 1, column 18/],
    ['client-token: hunter2', /not JSON at line 1, column 1: .*the file must begin with \{/],
    ['{\n  "name": "n1"\n  "client-token": "hunter2"\n}', /not JSON at line 3, column 3/],
    ['{"client-token: hunter2": 1}', /no setting "client-token…"/],
    ['["hunter2"]', /not a JSON object/],
    ['{“name”: "hunter2"}', /line 1, column 2: write straight double quotes/],
    ['{"name": \'hunter2\'}', /line 1, column 10: write straight double quotes/],
    ['{"client-token": 12345678901234567890}', /"client-token" is a number that would be rounded: put it in quotes/],
    [' \n', /lockd\.json: the file is empty: write a JSON object/],
    [Buffer.from('{"client-token": "hunter2 naïve"}', 'latin1'), /not UTF-8 text/],
    [Buffer.from('\uFEFF{"name": "n1"}', 'utf16le'), /not UTF-8 text/],
    ['{"name":\u00a0"hunter2"}', /line 1, column 9: remove the invisible character/],
  ])(
    'the error for the invalid config file %j does not quote its content, which may include an auth token',
    (text, message) => {
      const directory = mkdtempSync(join(tmpdir(), 'lockd-settings-'));
      const config = join(directory, 'lockd.json');
      writeFileSync(config, text);
      const read = (): Settings => new Settings({ config }, {}, new Set(['client-token', 'name']));
      expect(read).toThrow(message);
      expect(read).not.toThrow(/hunter2/);
      rmSync(directory, { recursive: true });
    },
  );

  test('--data-dir rejects a new path that contains an unexpanded ~ or variable, quotes or invisible characters', () => {
    for (const [path, message] of [
      ['~/lockd', /"~\/lockd".*use an absolute path/],
      ['"/nonexistent/lockd"', /remove it/],
      ['$HOME/lockd', /"\$HOME" in its name: lockd does not expand/],
      ['/nonexistent/${DISK:-a}/lockd', /"\$\{DISK:-a\}" in its name/],
      ['%USERPROFILE%\\lockd', /"%USERPROFILE%" in its name/],
      ['/nonexistent/lockd # on the fast disk', /" # on the fast disk" in its name: put the comment on a line/],
      ['/nonexistent/donn\uFFFDes', /"\uFFFD" in its name: save the file/],
      ['/nonexistent/lockd ', /" " in its name: remove it/],
      ['\u202a/nonexistent/lockd', /"\\u202a" in its name: remove it/],
      ['/nonexistent/lockd\r', /"\/nonexistent\/lockd\\r".*"\\r" in its name: remove it/],
    ] as const)
      expect(() => dataDirectory(path)).toThrow(message);
    for (const path of ['/nonexistent/a~', '~a/lockd', "it's here", 'my disk #1', '100%', 'US$ 5', 'données'])
      expect(dataDirectory(path)).toBe(path);
    const used = mkdtempSync(join(tmpdir(), 'lockd-settings-\r'));
    writeFileSync(`${used}\r`, '');
    expect(dataDirectory(`${used}\r`)).toBe(`${used}\r`);
    rmSync(`${used}\r`);
    rmSync(used, { recursive: true });
  });

  test("the CLI strips the quotes that an env file leaves around a variable's value, except for commands and auth tokens", () => {
    const variables = {
      LOCKD_NAME: '"n1"',
      LOCKD_HEARTBEAT: "'50'\r",
      LOCKD_FOUND: '"true"',
      LOCKD_CLIENT_TOKEN: '""',
    };
    const settings = new Settings({}, { ...variables, LOCKD_COMMAND: '"a b"', LOCKD_CREDENTIALS: '"secret"' });
    expect([settings.text('name'), settings.integer('heartbeat'), settings.flag('found')]).toEqual(['n1', 50, true]);
    expect(() => settings.secret('client-token')).toThrow(/is empty/);
    // A command may contain real quotes, and so may an auth token.
    expect([settings.text('command'), settings.text('credentials')]).toEqual(['"a b"', '"secret"']);
  });

  test.each([
    ['LOCKD_CONFIG', '{"client-token": "SECRET"}'],
    ['LOCKD_TLS_KEY', '-----BEGIN PRIVATE KEY-----\nSECRET\n-----END PRIVATE KEY-----\n'],
    ['LOCKD_CREDENTIALS_FILE', 'SECRET0123456789abcdef'],
  ])(
    "if the setting %s contains a file's content instead of its path, the error does not print that content",
    (variable, text) => {
      const access = (): unknown => accessOf(new Settings({}, { [variable]: text }));
      expect(access).toThrow(/^--[a-z-]+:? there is no such file.*give the path/);
      expect(access).not.toThrow(/SECRET/);
    },
  );

  test('the CLI rejects an empty LOCKD_CLIENT_TOKEN instead of disabling authentication', () => {
    const settings = new Settings({}, { LOCKD_CLIENT_TOKEN: '' });
    expect(() => settings.secret('client-token')).toThrow(/LOCKD_CLIENT_TOKEN\) is empty/);
    expect(new Settings({}, {}).secret('client-token')).toBeUndefined();
  });

  test('--client-token may contain a comma, while --client-token-file is split into paths at commas', () => {
    const settings = new Settings(
      { 'client-token': 'a,b' },
      { LOCKD_SECOND_CLIENT_TOKEN: 'c,d', LOCKD_CLIENT_TOKEN_FILE: '/run/old, /run/new' },
    );
    expect(tokenSettings(settings)).toEqual({
      clientToken: 'a,b',
      clientTokens: ['c,d'],
      clientTokenFiles: ['/run/old', '/run/new'],
    });
    expect(() => tokenSettings(new Settings({}, { LOCKD_CLIENT_TOKEN_FILE: '' }))).toThrow(/_FILE\) is empty/);
  });

  test('--credentials and --credentials-file each take precedence over both of their environment variables', () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockd-settings-'));
    const file = join(directory, 'token');
    writeFileSync(file, 'from a file\n');
    const credentials = (flags: object, environment: NodeJS.ProcessEnv): string | undefined =>
      accessOf(new Settings({ ...flags }, environment)).credentials;
    expect(credentials({}, { LOCKD_CREDENTIALS_FILE: file })).toBe('from a file');
    expect(credentials({}, { LOCKD_CREDENTIALS_FILE: file, LOCKD_CREDENTIALS: 'given' })).toBe('given');
    expect(credentials({}, { LOCKD_CREDENTIALS_FILE: file, LOCKD_CREDENTIALS: '' })).toBe('from a file');
    expect(credentials({ 'credentials-file': file }, { LOCKD_CREDENTIALS: 'given' })).toBe('from a file');
    expect(credentials({ credentials: 'flag' }, { LOCKD_CREDENTIALS_FILE: file })).toBe('flag');
    expect(() => credentials({}, { LOCKD_CREDENTIALS_FILE: '/nonexistent/token' })).toThrow(
      /--credentials-file \/nonexistent\/token/,
    );
    rmSync(directory, { recursive: true });
  });

  test('the error for a missing or invalid CLI setting names the flag and the expected value', () => {
    expect(() => new Settings({}, {}).required('name', 'n1')).toThrow(/--name.*LOCKD_NAME.*--name n1/);
    expect(() => new Settings({ heartbeat: 'soon' }, {}).integer('heartbeat')).toThrow(/--heartbeat soon/);
    expect(() => new Settings({ 'log-format': 'xml' }, {}).oneOf('log-format', ['human', 'json'])).toThrow(
      /human or json/,
    );
    expect(() => new Settings({}, { LOCKD_OUTPUT: 'jsno' })).toThrow(/--output jsno: expected text or json/);
    expect(() => new Settings({ config: '/nonexistent/lockd.json' }, {})).toThrow(/--config \/nonexistent/);
  });
});

describe('node configuration', () => {
  const good: NodeConfiguration = {
    name: 'n1',
    dataDir: 'data',
    listenClient: { host: '127.0.0.1', port: 1 },
    listenPeer: { host: '127.0.0.1', port: 2 },
    initialCluster: new Map([['n1', '127.0.0.1:2']]),
  };

  test.each<[string, Partial<NodeConfiguration>, RegExp]>([
    ['a name that is not in the cluster', { name: 'n9' }, /n9 is not one of n1.*--join/],
    ['a name with spaces', { name: 'n 1' }, /letters, digits/],
    ['a heartbeat interval too long for the election timeout', { heartbeatMs: 200 }, /fifth/],
    ['an election timeout of 1 ms', { electionTimeoutMs: 1 }, /--election-timeout/],
    [
      'a public client port without authentication',
      { listenClient: { host: '0.0.0.0', port: 1 } },
      /--client-token or --client-tls-ca, or --insecure-listen/,
    ],
    [
      'a client address that is not a WebSocket URL',
      { advertiseClient: 'http://lockd.example' },
      /--advertise-client.*ws:/,
    ],
    ['a peer address without a port', { advertisePeer: 'lockd.example' }, /--advertise-peer.*HOST:PORT/],
    [
      'one port for clients and nodes',
      { listenPeer: { host: '127.0.0.1', port: 1 } },
      /--listen-client and --listen-peer are both 127\.0\.0\.1:1: /,
    ],
    ['a public peer port without authentication', { listenPeer: { host: '::', port: 1 } }, /--insecure-peer-listen/],
    [
      'a ws:// address for a TLS port',
      { clientTls: { cert: 'n1.pem', key: 'n1.key' }, advertiseClient: 'ws://lockd.example' },
      /--advertise-client.*use wss:/,
    ],
    ['peer TLS without a CA', { peerTls: { cert: 'n1.pem', key: 'n1.key' } }, /--peer-tls-ca is missing/],
    ['an allowed origin with a path', { allowOrigins: ['https://admin.example/a'] }, /--allow-origin .*without a path/],
    ['an empty token', { listenClient: { host: '0.0.0.0', port: 1 }, clientToken: '' }, /--client-token is empty/],
    ['an auth token that is only a newline', { clientToken: '\r\n' }, /--client-token is empty/],
    ['an empty list of tokens', { clientTokens: [] }, /--second-client-token is empty/],
    ['an empty second token', { clientToken: 'first', clientTokens: [''] }, /--second-client-token.*empty/],
    ['an auth token that is only spaces', { clientToken: '  ' }, /--client-token is empty/],
    ['a second auth token that is only a newline', { clientTokens: ['\n'] }, /--second-client-token.*empty/],
    ['an empty list of token files', { clientTokenFiles: [] }, /--client-token-file lists no file/],
    [
      'a member without a port',
      { initialCluster: new Map([...good.initialCluster, ['n2', '10.0.0.2']]) },
      /--initial-cluster n2 "10.0.0.2": expected HOST:PORT/,
    ],
  ])("a node's configuration is rejected if it is invalid (it has %s)", (_what, wrong, message) => {
    expect(() => checkConfiguration(good)).not.toThrow();
    expect(() => checkConfiguration({ ...good, ...wrong })).toThrow(message);
  });

  test('clientUrl() converts HOST:PORT and HTTP URLs to WebSocket URLs', () => {
    const typed = ['10.0.0.1:7101', ' ws://a ', 'HTTP://a:1/', 'https://a', 'ftp://a'];
    expect(typed.map((address) => clientUrl(address))).toEqual([
      ...['ws://10.0.0.1:7101', 'ws://a', 'ws://a:1/', 'wss://a', 'ftp://a'],
    ]);
    expect(clientUrl('a:1', 'wss')).toBe('wss://a:1');
  });

  test('an --allow-origin value is normalized to the form that browsers send, and anything but an origin is rejected', () => {
    for (const typed of ['https://admin.example', 'https://Admin.Example/', 'HTTPS://admin.example:443'])
      expect(siteOf(typed)).toBe('https://admin.example');
    for (const wrong of [
      'admin.example',
      '',
      'null',
      'https://a@admin.example',
      'https://admin.example/?',
      'file:///a',
    ])
      expect(siteOf(wrong)).toBeUndefined();
  });

  test('addresses and --initial-cluster are parsed, and invalid ones are refused with the name of the flag', () => {
    expect(parseHostPort('[::1]:7101', 'x')).toEqual({ host: '::1', port: 7101 });
    for (const wrong of ['7101', 'host', 'host:', ':1', 'host:70000', 'ws://host:1', '::1:7101', 'host:1:2']) {
      expect(() => parseHostPort(wrong, '--listen-client')).toThrow(/--listen-client/);
    }
    for (const typed of ['n1=a:1, n2=b:2', 'n1=a:1,n2=b:2,', ' n1 = a:1,\r\n n2 = b:2,\r\n', 'n1=a:1 n2=b:2\n'])
      expect([...parseInitialCluster(typed)]).toEqual([
        ['n1', 'a:1'],
        ['n2', 'b:2'],
      ]);
    expect(() => parseInitialCluster('n1=a:1,n1=b:2')).toThrow(/twice/);
    expect(() => parseInitialCluster('n1=a:1,n2=a:1')).toThrow(/same address/);
    expect(() => parseInitialCluster('n1')).toThrow(/NAME=HOST:PORT/);
    expect(() => parseInitialCluster('n1=10.0.0.256:7201')).toThrow(/--initial-cluster n1.*not an IPv4 address/);
    expect(() => parseInitialCluster('n1=db?1:7201')).toThrow(/--initial-cluster n1.*cannot contain "\?"/);
    expect(() => parseInitialCluster('n1=ws://user:SEC=RET@a:1')).toThrow(/^--initial-cluster(?!.*(SEC|RET))/);
  });
});
