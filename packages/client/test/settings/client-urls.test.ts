import { describe, expect, test } from 'vitest';
import { passwordIn, readEndpoints } from '../../src/settings/client-urls.ts';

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
    // A URL with a scheme does not get port 7101: it uses the standard port 80 or 443.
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
    // These are valid URLs, despite their commas.
    [['ws://user:p,w@a:1'], ['ws://user:p,w@a:1']],
    [['wss://proxy/?to=a,b'], ['wss://proxy/?to=a,b']],
  ])('readEndpoints() accepts and normalizes the endpoint input %j', (given, urls) => {
    expect(readEndpoints(given)).toEqual({ urls, problem: undefined, isUsable: true });
  });

  test('an endpoint without a scheme uses wss:// if that is the default scheme', () => {
    expect(readEndpoints('a,ws://b', 'wss').urls).toEqual(['wss://a:7101', 'ws://b']);
  });

  test.each(['7101', ':7101', 'a;b', 'ftp://a', 'ws://', 'ws://[', 'a:99999', '10.0.0.256', '::1', 'ws://a/#b'])(
    'readEndpoints() rejects the invalid endpoint %j with a hint',
    (given) => {
      expect(readEndpoints(given)).toMatchObject({
        isUsable: false,
        problem: expect.stringMatching(/: .*(give|use the address|remove it)/),
      });
    },
  );

  test('the error for an invalid endpoint quotes the input', () => {
    expect(readEndpoints('7101').problem).toBe(
      '"7101": a number alone is not an address: give HOST:PORT, such as 127.0.0.1:7101',
    );
    expect(readEndpoints('"a;b"').problem).toMatch(/^"a;b": a host name cannot contain ";"/);
  });

  test('an endpoint list with one valid and one invalid address is usable, and the invalid one is reported', () => {
    expect(readEndpoints(['a', 'b;c'])).toMatchObject({ isUsable: true, problem: expect.stringMatching(/b;c/) });
    expect(readEndpoints([])).toMatchObject({ isUsable: false });
  });

  test.each(['ws://u:SECRET,SECRET@a', 'u:SECRET,SECRET@a', 'ftp://u:SECRET@a', 'ws://SECRET@a:99999'])(
    'the error for the invalid endpoint %s does not show its password',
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
])('the password that the SDK extracts from the endpoint URLs %j is the value %s', (urls, password) => {
  expect(passwordIn(urls)).toBe(password);
});

test.each([`ws://${'a@'.repeat(200_000)}host:x`, `${':'.repeat(400_000)}]`])(
  'readEndpoints() rejects an invalid endpoint of 400,000 characters without hanging (case %#)',
  (endpoint) => {
    expect(readEndpoints([endpoint]).isUsable).toBe(false);
  },
);
