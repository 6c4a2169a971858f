import { afterEach, expect, test, vi } from 'vitest';
import { readUtf8 } from '../../src/protocol/utf8.ts';

afterEach(() => vi.unstubAllGlobals());

test.each([false, true])('decoding keeps a leading byte order mark (lenient: %s)', (isLenient) => {
  expect(readUtf8(Buffer.from('\uFEFFa'), isLenient)).toBe('\uFEFFa');
});

// Stored logs can contain such bytes, so their text must never change.
test.each([
  ['eda080', '\uFFFD\uFFFD\uFFFD'],
  ['c080', '\uFFFD\uFFFD'],
  ['f4908080', '\uFFFD\uFFFD\uFFFD\uFFFD'],
  ['f09f9861', '\uFFFDa'],
  ['61e282', 'a\uFFFD'],
])('the malformed bytes %s are rejected, or in lenient mode decoded to %j', (hex, text) => {
  expect(() => readUtf8(Buffer.from(hex, 'hex'), false)).toThrow(TypeError);
  expect(readUtf8(Buffer.from(hex, 'hex'), true)).toBe(text);
});

test('UTF-8 works without the globals TextDecoder and TextEncoder, as in the jsdom of Jest', async () => {
  vi.resetModules();
  vi.stubGlobal('TextDecoder', undefined);
  vi.stubGlobal('TextEncoder', undefined);
  const utf8 = await import('../../src/protocol/utf8.ts');
  expect([utf8.readUtf8(Buffer.from('é'), false), utf8.utf8ByteLength('é')]).toEqual(['é', 2]);
});
