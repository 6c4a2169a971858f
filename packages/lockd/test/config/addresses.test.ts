import { describe, expect, test } from 'vitest';
import {
  clientUrlProblem,
  formatHostPort,
  hostPortProblem,
  isLoopback,
  splitHostPort,
} from '../../src/config/addresses.ts';

/** Invalid hosts, each with a pattern that the error must match. */
const WRONG: readonly (readonly [host: string, named: RegExp])[] = [
  ['10.0.0.256', /10\.0\.0\.256 is not an IPv4 address.*0 to 255/],
  ['999.1', /999\.1 is not an IPv4 address/],
  ['10.0.0', /four numbers/],
  ['1.2.3.4.5', /four numbers/],
  // A leading zero means octal, so this would be 8.0.0.1.
  ['010.0.0.1', /four numbers/],
  ['db?1', /cannot contain "\?"/],
  ['db#1', /cannot contain "#"/],
  ['db/1', /cannot contain "\/"/],
  ['db 1', /cannot contain " "/],
  ['db\\1', /cannot contain "\\\\"/],
  ['db%31', /cannot contain "%"/],
  ['db\n1', /cannot contain "\\n"/],
  ['\u001bc', /cannot contain "\\u001b"/],
  ['db\u200b1', /cannot contain "\\u200b"/],
  ['db..internal', /separated by dots/],
  ['.db', /separated by dots/],
  ['db.internal..', /separated by dots/],
  ['a'.repeat(64), /1 to 63 characters/],
  ['node.1', /node\.1 is not a valid host/],
  ['[::g]', /not an IPv6 address/],
  ['[fe80::1%eth0]', /not an IPv6 address|not a valid host/],
  ['[10.0.0.1]', /not an IPv6 address/],
];

const RIGHT = [
  ...['localhost', 'db', 'db-1.internal', 'db.internal.', 'lockd_1', 'DB', 'bücher.example', 'xn--bcher-kva.example'],
  ...['10.0.0.1', '10.0.0.1.', '127.1', '0', '[::1]', '[fd00::10.0.0.1]', '7up.example'],
];

describe('an address', () => {
  test.each(WRONG)('an address with the invalid host %j is rejected with the reason', (host, named) => {
    expect(hostPortProblem(`${host}:7101`)).toMatch(named);
    // In a URL, some of these characters end the host before the port.
    expect(clientUrlProblem(`ws://${host}:7101`)).toMatch(
      /[?#/\\]/.test(host) ? /cannot contain|give|use the address/ : named,
    );
  });

  test.each(RIGHT)('an address with the valid host %s is accepted', (host) => {
    expect(hostPortProblem(`${host}:7101`)).toBeUndefined();
    for (const url of [`ws://${host}:7101`, `wss://${host}`, `ws://${host}:7101/`, `wss://user:pw@${host}/lockd?a=b`])
      expect(clientUrlProblem(url)).toBeUndefined();
  });

  test.each(['', 'db', 'db:', ':1', 'db:65536', 'ws://db:1', 'db:1:2', 'db:1\n', ' db:1'])(
    'the address parser rejects the malformed HOST:PORT address %j',
    (text) => {
      expect(hostPortProblem(text)).toBeDefined();
    },
  );

  test('an IPv6 host in a HOST:PORT address requires brackets', () => {
    expect(hostPortProblem('fd00::1:7101')).toMatch(/\[HOST\]:PORT/);
    expect(hostPortProblem('::1')).toMatch(/\[HOST\]:PORT/);
  });

  test.each([
    '',
    'db:7101',
    'http://db',
    'ws://',
    'ws:///a',
    'ws://db:65536',
    'ws://db/a b',
    'ws://db/\nFORGED',
    'ws://db/#a',
    'ws://[db',
  ])('the address parser rejects the malformed client URL %j', (text) => {
    expect(clientUrlProblem(text)).toMatch(/ws:\/\/|not an IPv6/);
  });

  test('a listen address may have the host `node.1`, which is invalid in a URL, but no other invalid host', () => {
    expect(hostPortProblem('node.1:7101', 'listen')).toBeUndefined();
    for (const [host] of WRONG.filter(([wrong]) => wrong !== 'node.1' && !wrong.startsWith('[')))
      expect(hostPortProblem(`${host}:7101`, 'listen')).toBeDefined();
  });

  test('isLoopback() recognizes every spelling of a loopback host, and no other host', () => {
    const own = ['localhost', 'LocalHost', '127.0.0.1', '127.8.8.8', '::1', '0:0:0:0:0:0:0:1'];
    const others = ['localhost.example', '0.0.0.0', '128.0.0.1', '::', '::2', '127.0.0.1.example', 'fe80::1%eth0'];
    expect([...own, ...others].filter(isLoopback)).toEqual(own);
  });

  test('parsing HOST:PORT expands short IPv4 forms such as 127.1, and keeps host names and IPv6 addresses unchanged', () => {
    const read = (text: string): string => formatHostPort(splitHostPort(text));
    expect(['[::1]:7101', 'db.internal.:1', '127.1:2', '0:3', '10.0.0.1.:4'].map(read)).toEqual([
      ...['[::1]:7101', 'db.internal.:1', '127.0.0.1:2', '0.0.0.0:3', '10.0.0.1:4'],
    ]);
  });
});
