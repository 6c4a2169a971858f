import { expect, test } from 'vitest';
import { modulesOf, readRepository } from './architecture/repository.ts';

/** The `await` statements that need no check for a restart of the node afterwards, with the reason. */
const EXCEPTIONS: ReadonlyMap<string, string> = new Map([
  ['await snapshots.stop();', 'the storage is closed only after the installation has ended'],
]);

/**
 * Returns the `await` statements after which a function does not check whether the node has restarted, by comparing the
 * epoch that it saved as `begun`. Without the check, it could write to storage that has been reopened meanwhile.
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

test('after each await, the Raft driver’s code checks that the node has not stopped or restarted meanwhile', () => {
  const sources = [...modulesOf(readRepository())].filter(([path]) => path.startsWith('packages/raft/src/'));
  expect(sources.some(([, text]) => text.includes('const begun ='))).toBe(true);
  const forgotten = sources.flatMap(([path, text]) => uncheckedAwaits(text).map((line) => ({ path, line })));
  expect(forgotten.filter(({ line }) => !EXCEPTIONS.has(line))).toEqual([]);
  expect(forgotten.map(({ line }) => line)).toEqual(expect.arrayContaining([...EXCEPTIONS.keys()]));
});

test('the static check of the Raft driver’s source reports an await that is not followed by a test for a node restart', () => {
  const method = (check: string): string =>
    ['  async go() {', '    const begun = epoch.current;', '    await work();', check, '    write();', '  }'].join(
      '\n',
    );
  expect(uncheckedAwaits(method('    if (begun !== epoch.current) return;'))).toEqual([]);
  expect(uncheckedAwaits(method('    write();'))).toEqual(['await work();']);
});
