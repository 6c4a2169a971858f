import { expect, expectTypeOf, test } from 'vitest';
import {
  type AnswerTo,
  type ArgumentsOf,
  isControlOperation,
  MALFORMED,
  parseAnswer,
  type Received,
} from '../../../src/embed/discovery/control-table.ts';

test('a misspelled field of a control operation does not compile, in a sender or in a handler', () => {
  expectTypeOf({ replaces: 'x', pauseMs: 0 }).toExtend<ArgumentsOf<'quarantine'>>();
  expectTypeOf({ replaces: 'x', pause: 0 }).not.toExtend<ArgumentsOf<'quarantine'>>();
  expectTypeOf<keyof Received<'quarantine'>>().toEqualTypeOf<'replaces' | 'pauseMs'>();
  expectTypeOf({ ok: true, phase: 'left', process: 1 } as const).not.toExtend<AnswerTo<'process'>>();
});

test('an answer may have fields of a later version, but must have those of its operation', () => {
  const answer = { ok: true, phase: 'left', processes: 1, later: true } as const;
  expect(parseAnswer('process', answer)).toBe(answer);
  expect(parseAnswer('process', { ...answer, phase: 'gone' })).toBe(MALFORMED);
  expect(parseAnswer('bootstrap', answer)).toBe(MALFORMED);
});

test('an inherited property is not a control operation', () => {
  expect(['join', 'constructor', '__proto__'].filter(isControlOperation)).toEqual(['join']);
});
