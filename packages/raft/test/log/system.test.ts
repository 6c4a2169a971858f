import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { withoutPreloads } from '../../src/log/system.ts';

describe('withoutPreloads', () => {
  const cases = [
    ['--require a.cjs', ''],
    ['--require=a.cjs --no-warnings', '--no-warnings'],
    ['  -r   a.cjs  --max-old-space-size=200 -r b.cjs', '--max-old-space-size=200'],
    ['--import "./a b.mjs" --no-warnings', '--no-warnings'],
    ['--import="./a \\" --no-deprecation \\\\" --no-warnings', '--no-warnings'],
    ['"--require" a.cjs --no-warnings', '--no-warnings'],
    ['"--require=a b.cjs" --no-warnings', '--no-warnings'],
    ['--re"qu\\ire" a.cjs --no-warnings', '--no-warnings'],
    ['--require "" a.cjs --no-warnings', '--no-warnings'],
    ['--require C:\\app\\ --no-warnings', '--no-warnings'],
    ['--loader a.mjs --experimental-loader=b.mjs --experimental_loader c.mjs', ''],
    ['--import=data:text/javascript,a=1 --no-warnings', '--no-warnings'],
    ['--title "a --require b" --require c', '--title "a --require b"'],
    ['--title=--require --experimental-import-meta-resolve', '--title=--require --experimental-import-meta-resolve'],
  ];

  it.each(cases)(
    'withoutPreloads() removes preload flags from the NODE_OPTIONS value %j, which leaves %j',
    (given, expected) => {
      expect(withoutPreloads({ NODE_OPTIONS: given })).toEqual({ NODE_OPTIONS: expected });
    },
  );

  it('withoutPreloads returns flags that Node.js accepts', () => {
    const env = withoutPreloads({ NODE_OPTIONS: cases.map(([given]) => given).join(' ') });
    expect(execFileSync(process.execPath, ['-p', 'process.title'], { env, encoding: 'utf8' })).toBe('--require\n');
  });

  it('withoutPreloads matches NODE_OPTIONS in any case, keeps other variables, and does not mutate its argument', () => {
    const given = Object.freeze({ HOME: '-r a', Node_Options: '-r a' });
    expect(withoutPreloads(given)).toEqual({ HOME: '-r a', Node_Options: '' });
  });
});
