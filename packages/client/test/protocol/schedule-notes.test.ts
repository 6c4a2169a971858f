import { expect, it } from 'vitest';
import { noteKey, noteOf } from '../../src/protocol/index.ts';

const TICK = '2027-03-01T03:00:00.000Z';
const NOTE = { type: 'exists', next: Date.parse(TICK), pattern: '0 3 * * * UTC' } as const;
const keyWith = (fields: string): string => `lockd:schedule exists next=${TICK}${fields} pattern=0 3 * * * UTC`;

it('writes the last success and error before the pattern, and reads them back', () => {
  const note = { ...NOTE, succeeded: NOTE.next, error: 'Db.Error-2', code: '23505' };
  const key = keyWith(` succeeded=${TICK} error=Db.Error-2 code=23505`);
  expect([noteKey(note), noteOf(key)]).toEqual([key, note]);
});

it.each(['', 'x'.repeat(41), '<b>', 'a=b', 'é', '\u001b[2J'])('neither writes nor reads the error name %j', (error) => {
  expect(noteKey({ ...NOTE, error, code: 'E' })).toBe(keyWith(' code=E'));
  expect(noteOf(keyWith(` error=${error} code=E`))).toEqual({ ...NOTE, code: 'E' });
});

it.each(['a pattern=b', 'a\n'])('leaves out the code %j, which would end its field', (code) => {
  expect(noteKey({ ...NOTE, code })).toBe(keyWith(''));
});
