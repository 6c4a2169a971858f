import { describe, expect, test } from 'vitest';
import { passwordIn, readEndpoints } from '../../src/protocol/index.ts';

describe('parsing endpoints', () => {
  test.each<[string | string[], string[]]>([
    ['ws://a:1', ['ws://a:1']],
    ['a', ['ws://a:7101']],
    ['a:1,b:2', ['ws://a:1', 'ws://b:2']],
    [' a:1 ,\n b:2, ', ['ws://a:1', 'ws://b:2']],
    ['a:1 b:2', ['ws://a:1', 'ws://b:2']],
    ['"127.0.0.1:1"', ['ws://127.0.0.1:1']],
    ["'a:1','b:2'", ['ws://a:1', 'ws://b:2']],
    ['WS://A:1', ['ws://A:1']],
    ['http://a:1', ['ws://a:1']],
    ['HTTPS://a', ['wss://a']],
    // The default ports are 80 and 443, as in every URL.
    ['ws://a', ['ws://a']],
    ['[::1]', ['ws://[::1]:7101']],
    ['[::1]:1', ['ws://[::1]:1']],
    ['user:pw@a', ['ws://user:pw@a:7101']],
    ['a/lockd?x=1', ['ws://a:7101/lockd?x=1']],
    [
      ['ws://a:1', ' b '],
      ['ws://a:1', 'ws://b:7101'],
    ],
    [['ws://a,ws://b'], ['ws://a', 'ws://b']],
    [['ws://a:1/,ws://b:2/'], ['ws://a:1/', 'ws://b:2/']],
    // These are valid URLs, and earlier versions accepted them.
    [['ws://user:p,w@a:1'], ['ws://user:p,w@a:1']],
    [['wss://proxy/?to=a,b'], ['wss://proxy/?to=a,b']],
  ])('%j is accepted and normalized', (given, urls) => {
    expect(readEndpoints(given)).toEqual({ urls, problem: undefined, isUsable: true });
  });

  test('an endpoint without a scheme uses wss:// if that is the default scheme', () => {
    expect(readEndpoints('a,ws://b', 'wss').urls).toEqual(['wss://a:7101', 'ws://b']);
  });

  test.each(['7101', ':7101', 'a;b', 'ftp://a', 'ws://', 'ws://[', 'a:99999', '10.0.0.256', '::1', 'ws://a/#b'])(
    '%j is rejected with a hint',
    (given) => {
      expect(readEndpoints(given)).toMatchObject({
        isUsable: false,
        problem: expect.stringMatching(/: .*(give|use the address|remove it)/),
      });
    },
  );

  test('the error quotes the input', () => {
    expect(readEndpoints('7101').problem).toBe(
      '"7101": a number alone is not an address: give HOST:PORT, such as 127.0.0.1:7101',
    );
    expect(readEndpoints('"a;b"').problem).toMatch(/^"a;b": a host name cannot contain ";"/);
  });

  test('a list with one valid endpoint is usable, and the invalid one is reported', () => {
    expect(readEndpoints(['a', 'b;c'])).toMatchObject({ isUsable: true, problem: expect.stringMatching(/b;c/) });
    expect(readEndpoints([])).toMatchObject({ isUsable: false });
  });

  test.each(['ws://u:SECRET,SECRET@a', 'u:SECRET,SECRET@a', 'ftp://u:SECRET@a', 'ws://SECRET@a:99999'])(
    'the error about %s shows no password',
    (given) => {
      expect(readEndpoints(given)).toMatchObject({ isUsable: false, problem: expect.not.stringMatching(/SECRET/) });
    },
  );
});

test.each([
  [['ws://a'], undefined],
  [['ws://a', 'ws://:secret@b'], 'secret'],
  [['ws://user:p%2Cw@b'], 'p,w'],
  [['ws://secret@b'], 'secret'],
  [['ws://:100%@b'], '100%'],
  [['ws://u:p@['], undefined],
])('the password in %j is %s', (urls, password) => {
  expect(passwordIn(urls)).toBe(password);
});

test.each([`ws://${'a@'.repeat(200_000)}host:x`, `${':'.repeat(400_000)}]`])(
  'a long endpoint that is no address is refused in linear time (%#)',
  (endpoint) => {
    expect(readEndpoints([endpoint]).isUsable).toBe(false);
  },
);
