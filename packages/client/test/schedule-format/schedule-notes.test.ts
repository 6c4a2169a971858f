import { expect, it } from 'vitest';
import { noteKey, noteOf } from '../../src/schedule-format/schedule-notes.ts';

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

it.each([
  ['a%20b/ended/1/2//4/5', 'a b'],
  ['a/ended/1/2/3/4/5/later', 'a'],
  ['100%/ended/1/2/3/4/5', undefined],
  ['\ud800/ended/1/2/3/4/5', undefined],
  ['a/later/1/2/3/4/5', undefined],
])('the counts %j have the step %j, and leave their note valid', (field, step) => {
  const each = step && expect.objectContaining({ step, done: 1, failed: 2, scheduledAt: 4, token: 5 });
  const note = noteOf(`lockd:schedule exists next=1970-01-01T00:00:01.000Z each=${field} pattern=@daily`);
  expect(note).toEqual({ type: 'exists', next: 1000, each, pattern: '@daily' });
});
