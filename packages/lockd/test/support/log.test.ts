import { expect, test } from 'vitest';
import { createLogger } from '../../src/index.ts';

function logged(format: 'human' | 'json', name: string): string {
  const lines: string[] = [];
  createLogger({ level: 'info', format, write: (line) => lines.push(line) }).info('refused', { peer: name, n: 1 });
  return lines.join('');
}

test('createLogger writes JSON lines at or above the configured level', () => {
  const lines: string[] = [];
  const log = createLogger({ level: 'info', format: 'json', write: (line) => lines.push(line) });
  log.debug('not this');
  log.info('leads', { term: 3 });
  expect(lines.map((line) => JSON.parse(line) as unknown)).toEqual([
    { level: 'info', time: expect.stringMatching(/^\d{4}-.*Z$/) as string, message: 'leads', term: 3 },
  ]);
});

test.each([
  ['n1', 'peer=n1 n=1'],
  ['\u001b]0;owned\u0007', String.raw`peer="\u001b]0;owned\u0007" n=1`],
  ['\u009b31m', String.raw`peer="\u009b31m" n=1`],
  ['n1\nFORGED', String.raw`peer="n1\nFORGED" n=1`],
  ['n1 n=2', 'peer="n1 n=2" n=1'],
  ['', 'peer="" n=1'],
])('the logger escapes the untrusted field value %j, and keeps the entry on one line', (name, shown) => {
  expect(logged('human', name)).toMatch(/^[^\n]*\n$/);
  expect(logged('human', name)).toContain(`refused ${shown}\n`);
  const json = logged('json', name);
  expect(json).toMatch(/^[ -~]*\n$/);
  expect(JSON.parse(json)).toMatchObject({ peer: name });
});
