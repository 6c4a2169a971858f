import os from 'node:os';
import { expect, test } from 'vitest';
import {
  chooseAddress,
  commandDiscoveryOf,
  configuredHost,
  isLocal,
  ownAddresses,
  type Resolver,
} from '../../../src/embed/discovery/locate.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { including, replaceBuiltin } from '../helpers.ts';

const addresses = ['vm1', 'vm2'].map((host) => ({ host, port: 7101 }));
const DEBIAN = { vm1: '127.0.1.1', vm2: '192.0.2.2' };

/** The view of a machine with the address 192.0.2.1. */
function resolverOf(names: Record<string, string>, listening?: string): Resolver {
  return {
    addressesOf: (name) =>
      names[name] ? Promise.resolve([names[name]]) : Promise.reject(new Error(`EAI_AGAIN ${name}`)),
    isLocal: (host) => ['127.0.1.1', '192.0.2.1'].includes(host),
    sourceOf: async () => '192.0.2.1',
    isListening: async ({ host }) => (names[host] ?? host) === listening,
  };
}

test.each([
  ['its name resolves to its address', { vm1: '192.0.2.1' }, { host: '192.0.2.1', isGuess: false }],
  ['its name resolves to loopback', DEBIAN, { host: '192.0.2.1', isGuess: true, aliases: ['vm1'] }],
  [
    'its name does not resolve',
    { vm2: '192.0.2.2' },
    { host: '192.0.2.1', isGuess: true, doubt: 'EAI_AGAIN vm1', aliases: [] },
  ],
  [
    'it is not listed',
    { vm1: '192.0.2.3', vm2: '192.0.2.2' },
    { host: '192.0.2.1', isGuess: true, doubt: including('no address of `peers`'), aliases: [] },
  ],
  ['only loopback resolves', { vm1: '127.0.1.1' }, { host: '127.0.1.1', isGuess: true, doubt: 'EAI_AGAIN vm2' }],
])('the address that an instance chooses if %s', async (_, names, choice) => {
  expect(await chooseAddress(addresses, 7101, resolverOf(names), 'parallel')).toEqual(choice);
});

test('serial lookups do not overlap', async () => {
  const asked: string[] = [];
  const addressesOf = (name: string) => new Promise<never>(() => asked.push(name));
  void chooseAddress(addresses, 7101, { ...resolverOf({}), addressesOf }, 'serial');
  await new Promise(setImmediate);
  expect(asked).toEqual(['vm1']);
});

test.each([
  ['at the address of its route', '192.0.2.1', '192.0.2.1'],
  ['on loopback', '127.0.1.1', 'vm1'],
  ['nowhere', undefined, 'vm1'],
])(
  'a command on a Debian host keeps an entry for its own machine, whose instance listens %s',
  async (_, listening, host) => {
    const discover = commandDiscoveryOf(
      { type: 'list', addresses },
      7101,
      resolverOf(DEBIAN, listening),
      new FakeClock(),
    );
    expect(await discover()).toEqual([`wss://${host}:7101`, 'wss://vm2:7101']);
  },
);

test.each(['192.0.2.1', '127.0.1.1'])('an entry at %s with another port is another instance', async (vm1) => {
  expect(await chooseAddress(addresses, 7102, resolverOf({ ...DEBIAN, vm1 }), 'parallel')).toMatchObject({
    isGuess: true,
    aliases: [],
  });
});

test('an address without a route is skipped, and it is an error if none is left', async () => {
  const resolver: Resolver = {
    ...resolverOf({}),
    sourceOf: async ({ host }) => (host === '192.0.2.2' ? '192.0.2.1' : undefined),
  };
  const choose = (...hosts: string[]) =>
    chooseAddress(
      hosts.map((host) => ({ host, port: 1 })),
      1,
      resolver,
      'serial',
    );
  expect(await choose('192.0.2.3', '192.0.2.2')).toMatchObject({ host: '192.0.2.1' });
  await expect(choose('192.0.2.3')).rejects.toThrow('has a route');
  await expect(choose()).rejects.toThrow('returned no address');
});

test.each<[string, string, Partial<Resolver>]>([
  ['its lookup hangs', 'vm1', { addressesOf: () => new Promise(() => {}) }],
  ['an instance listens there too', 'vm1', { isListening: async () => true }],
  ['it is a loopback address', '127.0.1.1', {}],
])('a command keeps an entry as it is if %s', async (_, own, more) => {
  const clock = new FakeClock();
  const peers = { type: 'list', addresses: [own, 'vm2'].map((host) => ({ host, port: 7101 })) } as const;
  const found = commandDiscoveryOf(peers, 7101, { ...resolverOf(DEBIAN, '192.0.2.1'), ...more }, clock)();
  await new Promise(setImmediate);
  clock.advance(2000);
  expect(await found).toEqual([`wss://${own}:7101`, 'wss://vm2:7101']);
});

test('an instance that advertises an IPv6 address listens on IPv6, unless `host` is set', () => {
  const listening = { host: undefined, port: 1, advertise: { host: '2001:db8::1', port: 2 } };
  expect([configuredHost(listening), configuredHost({ ...listening, host: 'a' })]).toEqual(['::', 'a']);
  expect(ownAddresses('::', listening).local).toEqual({ host: '::1', port: 1 });
});

test("loopback and the interfaces' addresses are local, however they are spelled", () => {
  replaceBuiltin(os, 'networkInterfaces', () => ({
    lo: [],
    eth0: [{ address: '192.0.2.1' }, { address: '2001:db8::1' }],
  }));
  const local = ['127.0.1.1', '192.0.2.1', '2001:DB8:0::1'];
  expect([...local, '192.0.2.2', 'vm1'].filter(isLocal)).toEqual(local);
});
