import { expect, test } from 'vitest';
import { modulesOf, readRepository } from './architecture/repository.ts';

/** Awaits that need no epoch check afterwards, and why. */
const EXCEPTIONS: ReadonlyMap<string, string> = new Map([
  ['await snapshots.stop();', 'the storage is closed only after the installation has ended'],
]);

/**
 * Returns the awaits that are not followed by an epoch check, in functions that saved the epoch as `begun`. Without the
 * check, the code could write to a storage that has been reopened meanwhile.
 */
function uncheckedAwaits(source: string): string[] {
  const lines = source.split('\n').filter((line) => !/^\s*(?:\/\/|\*|\/\*)/.test(line));
  const forgotten: string[] = [];
  let isRemembered = false;
  lines.forEach((line, at) => {
    // The end of a method or of a function.
    if (/^ {0,2}\}/.test(line)) isRemembered = false;
    if (/const begun = .*\b(?:current|advance\(\));/.test(line)) isRemembered = true;
    const next = lines[at + 1] ?? '';
    if (isRemembered && /\bawait /.test(line) && !/\bbegun\b/.test(line + next) && !/^\s*\}/.test(next))
      forgotten.push(line.trim());
  });
  return forgotten;
}

test('the Raft driver checks after each await whether the node has stopped or restarted', () => {
  const sources = [...modulesOf(readRepository())].filter(([path]) => path.startsWith('packages/raft/src/'));
  expect(sources.some(([, text]) => text.includes('const begun ='))).toBe(true);
  const forgotten = sources.flatMap(([path, text]) => uncheckedAwaits(text).map((line) => ({ path, line })));
  expect(forgotten.filter(({ line }) => !EXCEPTIONS.has(line))).toEqual([]);
  expect(forgotten.map(({ line }) => line)).toEqual(expect.arrayContaining([...EXCEPTIONS.keys()]));
});

test('the epoch check finds an await that no check follows', () => {
  const method = (check: string): string =>
    ['  async go() {', '    const begun = epoch.current;', '    await work();', check, '    write();', '  }'].join(
      '\n',
    );
  expect(uncheckedAwaits(method('    if (begun !== epoch.current) return;'))).toEqual([]);
  expect(uncheckedAwaits(method('    write();'))).toEqual(['await work();']);
});
