import { describe, expect, test } from 'vitest';
import { passwordIn, readEndpoints } from '../../src/protocol/index.ts';

describe('endpoints as people write them', () => {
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
    // 80 and 443, as in every URL.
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
    // As URLs these were always taken.
    [['ws://user:p,w@a:1'], ['ws://user:p,w@a:1']],
    [['wss://proxy/?to=a,b'], ['wss://proxy/?to=a,b']],
  ])('%j', (given, urls) => {
    expect(readEndpoints(given)).toEqual({ urls, problem: undefined, isUsable: true });
  });

  test('with a certificate authority, what has no scheme is reached with TLS', () => {
    expect(readEndpoints('a,ws://b', 'wss').urls).toEqual(['wss://a:7101', 'ws://b']);
  });

  test.each(['7101', ':7101', 'a;b', 'ftp://a', 'ws://', 'ws://[', 'a:99999', '10.0.0.256', '::1', 'ws://a/#b'])(
    '%j cannot be an address',
    (given) => {
      expect(readEndpoints(given)).toMatchObject({
        isUsable: false,
        problem: expect.stringMatching(/: .*(give|use the address|remove it)/),
      });
    },
  );

  test('the error shows what was typed', () => {
    expect(readEndpoints('7101').problem).toBe(
      '"7101": a number alone is not an address: give HOST:PORT, such as 127.0.0.1:7101',
    );
    expect(readEndpoints('"a;b"').problem).toMatch(/^"a;b": a host name cannot contain ";"/);
  });

  test('one that can be an address is enough, and the other is named', () => {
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
