import { expect, test } from 'vitest';
import { addressFailure, oneAtATime, withoutSecrets } from '../../src/settings/endpoints.ts';

test('concurrent DNS lookups of one name share a query, so that a hanging name does not block others', () => {
  const asked: { readonly name: string; readonly answer: (address: string) => void }[] = [];
  const lookUp = oneAtATime((name, _options: object, callback: (address: string) => void) => {
    asked.push({ name, answer: (address) => callback(address) });
  });
  const heard: unknown[] = [];
  const hear = (address: string): void => {
    heard.push(address);
  };

  for (const name of ['gone', 'gone', 'there', 'gone']) lookUp(name, {}, hear);
  expect(asked.map(({ name }) => name)).toEqual(['gone', 'there']);
  asked[1]?.answer('10.0.0.2');
  asked[0]?.answer('10.0.0.1');
  expect(heard).toEqual(['10.0.0.2', '10.0.0.1', '10.0.0.1', '10.0.0.1']);

  // Results are not cached, because the address may change.
  lookUp('gone', {}, hear);
  expect(asked).toHaveLength(3);
});

test.each([
  ['ws://127.0.0.1:7101', 'ws://127.0.0.1:7101'],
  ['wss://proxy.example/lockd/', 'wss://proxy.example/lockd/'],
  ['ws://user:SECRET@127.0.0.1:7101/a', 'ws://127.0.0.1:7101/a'],
  ['user:SECRET@127.0.0.1:7101', '127.0.0.1:7101'],
  ['ws://user:SECRET/SECRET@127.0.0.1:7101', 'ws://…@127.0.0.1:7101'],
  ['ws://user:SECRET?SECRET@127.0.0.1:7101', 'ws://…@127.0.0.1:7101'],
  ['ws://user:SECRET@SECRET\nSECRET@127.0.0.1:7101', 'ws://127.0.0.1:7101'],
  ['ws:user:SECRET@127.0.0.1:7101', '127.0.0.1:7101'],
  ['WSS:/user:SECRET%40@127.0.0.1:7101', '…@127.0.0.1:7101'],
  ['proxy.example/?token=SECRET', 'proxy.example/?…'],
  ['ws://proxy.example/#SECRET', 'ws://proxy.example/#…'],
  ['wss://proxy.example/?token=SECRET', 'wss://proxy.example/?…'],
])('withoutSecrets() removes credentials from the endpoint %j, and returns the text %s', (endpoint, shown) => {
  expect(withoutSecrets(endpoint)).toBe(shown);
});

test('the password is removed from a platform error message that quotes an endpoint URL', () => {
  const endpoint = 'ws://user:SECRET@$&:7101';
  expect(addressFailure(new SyntaxError(`Invalid URL: ${endpoint}`), endpoint)).toBe('Invalid URL: ws://$&:7101');
});
