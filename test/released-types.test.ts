import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { findBreaks } from '../tools/released-types/compare.ts';

const RELEASED = `
export interface Options { name: string; mode?: 'sync'; wait?: number | string; onLost?(event: { at: number }): void }
export interface Lock { token: number; state: 'held' | 'lost'; extend(ms: number): void }
export declare function acquire(options: Options): Promise<Lock>;
export declare function send(message: { type: 'a' | 'b' } | { type: 'c'; id: number }): void;`;

/** A text of the released declarations, its replacement, and the breaks. */
const CHANGES: [string, string, ...string[]][] = [
  ['name: string', 'name: string | number; more?: 1'],
  ['extend(', 'extend(until: Date): void; extend('],
  ['token: number', 'token: number; more: 1'],
  ['at: number', 'at: number; more: 1'],
  ["'lost'", "'lost' | 'stolen'"],
  ["'a' | 'b'", "'a' } | { type: 'b'"],
  ["'a' | 'b'", "'a'", 'send(message).type: no longer accepts "b"'],
  ['name: string', 'name: string; more: 1', 'Options.more: is now required'],
  ['name:', 'name?:', 'Options.name: is now optional'],
  ['wait?', 'timeout?', 'Options.wait: was removed'],
  ['number | string', 'number', 'Options.wait: no longer accepts string'],
  ['at:', 'at?:', 'Options.onLost(event).at: may now be undefined'],
  ['token: number', 'token: string', 'Lock.token: may now be string'],
  ["'lost'", "'gone'", 'Lock.state: can no longer be "lost"'],
  ['ms: number', 'ms: 1', 'Lock.extend(ms): no longer accepts number'],
  ['ms: number', 'ms: number, why: string', 'Lock.extend: requires more arguments'],
  ['send', 'post', 'send: is no longer exported by example'],
];

function breaksOf(changes: typeof CHANGES): string[][] {
  const folder = mkdtempSync(join(tmpdir(), 'lockd-types-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const before = join(folder, 'released.d.ts');
  writeFileSync(before, RELEASED);
  const releases = changes.map(([text, replacement], index) => {
    const after = join(folder, `${index}.d.ts`);
    writeFileSync(after, RELEASED.replace(text, replacement));
    return [{ name: 'example', before, after }];
  });
  return findBreaks(releases, { lib: ['lib.es5.d.ts'] });
}

test('the comparison of declarations allows additions, and reports narrower inputs and weaker outputs', () => {
  expect(breaksOf(CHANGES)).toEqual(CHANGES.map((change) => change.slice(2)));
});
