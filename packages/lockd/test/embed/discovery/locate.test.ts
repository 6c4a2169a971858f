import { expect, test } from 'vitest';
import { chooseAddress, commandDiscoveryOf, type Resolver } from '../../../src/embed/discovery/locate.ts';
import { FakeClock } from '../../support/fake-clock.ts';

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
