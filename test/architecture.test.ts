import { describe, expect, test } from 'vitest';
import { modulesOf, readRepository } from './architecture/repository.ts';
import { type CycleException, checkArchitecture, type Violation } from './architecture/rules.ts';
import { findLeftovers } from './architecture/tidy.ts';

const cycleExceptions: readonly CycleException[] = [
  {
    files: ['lock-request', 'name-record', 'queue-index', 'request-map', 'session'].map(
      (name) => `packages/lockd/src/lock-table/state/${name}.ts`,
    ),
    reason: 'records: a request is in the queue of its name and in the map of its session, and refers to both',
  },
];

const repository = readRepository();

describe('this repository', () => {
  const modules = modulesOf(repository);

  test('the architecture check reads the sources of all packages, and the tests', () => {
    expect([...modules.keys()]).toEqual(
      expect.arrayContaining([
        'packages/raft/src/core/ids.ts',
        'packages/client/src/protocol/index.ts',
        'packages/lockd/src/index.ts',
        'test/architecture.test.ts',
      ]),
    );
  });

  test('the repository follows its import rules, has no forbidden import cycles, and has at most one clock.ts per package', () => {
    expect(checkArchitecture(modules, cycleExceptions).map(asLine)).toEqual([]);
  });

  test('only one function emits warnings, so that each has a declared code', () => {
    const emitters = [...modules].filter(
      ([path, text]) =>
        /^packages\/(client|lockd|raft)\/src\//.test(path) &&
        /^(?!\s*(\/?\*|\/\/)).*(emitWarning|console\??\.warn)/m.test(text),
    );
    expect(emitters.map(([path]) => path)).toEqual(['packages/client/src/warnings/warn.ts']);
  });

  test('the repository has no to-do comments, machine-specific paths, focused tests or replaced methods', () => {
    const leftovers = [...repository].flatMap(([path, text]) => findLeftovers(path, text));
    expect(leftovers.map(({ path, line, what }) => `${path}:${line}: ${what}`)).toEqual([]);
  });
});

// Tests each rule with code that it must reject, and with similar code that it must accept.
describe('the architecture rules', () => {
  const ids = `export type LogIndex = number;\nexport function logIndex(value: number): LogIndex { return value }\n`;
  const base = {
    'packages/raft/src/index.ts': `export * from './core/ids.ts';\n`,
    'packages/raft/src/core/ids.ts': ids,
    'packages/client/src/protocol/index.ts': `export const version = 1;\n`,
    'packages/lockd/src/index.ts': `export const lockd = 1;\n`,
  };
  const check = (files: Readonly<Record<string, string>>, cycles: readonly CycleException[] = []): string[] =>
    checkArchitecture(new Map(Object.entries({ ...base, ...files })), cycles).map(
      ({ rule, path }) => `${rule} ${path}`,
    );

  test('scripts may import tools, but tools may not import scripts', () => {
    expect(check({ 'scripts/a.mjs': `import '../tools/b.mjs';\n`, 'tools/b.mjs': '' })).toEqual([]);
    expect(check({ 'scripts/a.mjs': '', 'tools/b.mjs': `import '../scripts/a.mjs';\n` })).toEqual([
      'imports tools/b.mjs',
    ]);
  });

  test('the architecture check accepts a source tree that has only allowed imports', () => {
    expect(
      check({
        'packages/raft/src/core/log.ts': `import { type LogIndex } from './ids.ts';\nexport type Log = LogIndex[];\n`,
        'packages/raft/src/node/driver.ts': `import { open } from 'node:fs';\nimport '../core/log.ts';\nopen;\n`,
        'packages/lockd/src/lock-table/lock-table.ts': `import { type LogIndex } from '@lockd/raft';\nimport { version } from '@lockd/client/protocol';\n`,
        'packages/lockd/src/server.ts': `import '@lockd/raft/node';\nimport './lock-table/lock-table.ts';\nimport 'ws';\n`,
        'packages/lockd/src/cli/main.ts': `import '@lockd/client';\nimport '../server.ts';\n`,
        'packages/lockd/src/embed/thread/transport.ts': `import '@lockd/client';\nimport '../../server.ts';\n`,
        'packages/lockd/src/testing/streams.ts': `import '@lockd/client';\nimport '@lockd/raft/testing';\n`,
        'packages/lockd/src/support/clock.ts': `export const now = () => Date.now();\n`,
        'packages/lockd/test/server.test.ts': `import 'lockd';\nimport '@lockd/client';\nimport '../src/server.ts';\nsetTimeout(() => {}, 1);\n`,
        'packages/lockd/test/support/bench.ts': '',
        'packages/client/test/support/cluster.ts': `import '../../../lockd/test/support/bench.ts';\n`,
        'bench/src/main.ts': `import 'lockd';\n`,
        'examples/one/main.js': `import 'lockd';\n`,
        'packages/lockd/src/sender.ts': `clock.setTimeout(1); queueMicrotask(f); const o = { Date: 1 }; o.Date;\n`,
      }),
    ).toEqual([]);
  });

  const forbiddenImports: readonly (readonly [string, string, string])[] = [
    ['raft imports lockd', 'packages/raft/src/node/a.ts', `import 'lockd';`],
    [
      'raft imports a type of the client',
      'packages/raft/src/node/a.ts',
      `import type { X } from '@lockd/client/protocol';`,
    ],
    ['a test of raft imports the client', 'packages/raft/test/a.test.ts', `import '@lockd/client';`],
    ['the client imports lockd dynamically', 'packages/client/src/a.ts', `const lockd = await import('lockd');`],
    ['the client re-exports raft', 'packages/client/src/a.ts', `export * from '@lockd/raft';`],
    ['the server imports the SDK', 'packages/lockd/src/a.ts', `import { connect } from '@lockd/client';`],
    ['the server imports test helpers', 'packages/lockd/src/a.ts', `import '@lockd/raft/testing';`],
    ['lockd imports itself by name', 'packages/lockd/src/a.ts', `import 'lockd';`],
    [
      'the Raft core imports a Node.js module',
      'packages/raft/src/core/a.ts',
      `import { readFileSync } from 'node:fs';`,
    ],
    ['the Raft core imports a Node.js type', 'packages/raft/src/core/a.ts', `export type F = import('node:fs').Stats;`],
    ['the Raft core imports an npm package', 'packages/raft/src/core/a.ts', `import 'level';`],
    ['the Raft core imports a file outside its folder', 'packages/raft/src/core/a.ts', `import '../index.ts';`],
    ['the protocol imports a Node.js module', 'packages/client/src/protocol/a.ts', `import 'node:net';`],
    ['the lock table imports a Node.js module', 'packages/lockd/src/lock-table/a.ts', `import 'node:crypto';`],
    ['the lock table imports the Raft driver', 'packages/lockd/src/lock-table/a.ts', `import '@lockd/raft/node';`],
    [
      'the lock table imports more than IDs from raft',
      'packages/lockd/src/lock-table/a.ts',
      `import { RaftNode } from '@lockd/raft';`,
    ],
    [
      'the lock table imports all of raft as a namespace',
      'packages/lockd/src/lock-table/a.ts',
      `import * as raft from '@lockd/raft';`,
    ],
    ['the lock table imports a file outside its folder', 'packages/lockd/src/lock-table/a.ts', `import '../index.ts';`],
    [
      'a source file imports another package by relative path',
      'packages/lockd/src/a.ts',
      `import '../../raft/src/index.ts';`,
    ],
    [
      'a test of the SDK imports another package by relative path',
      'packages/client/test/a.test.ts',
      `import '../../lockd/src/index.ts';`,
    ],
    ['a script imports an npm package', 'scripts/a.mjs', `import 'ws';`],
  ];
  test.each(forbiddenImports)('the architecture check reports a forbidden import (case: %s)', (_, path, text) => {
    expect(check({ [path]: text })).toEqual([`imports ${path}`]);
  });

  test('the architecture check rejects a lower layer of the SDK that imports a higher one', () => {
    const down = {
      'packages/client/src/api/a.ts': `import '../session/b.ts';`,
      'packages/client/src/session/b.ts': `import '../time/clock.ts';`,
      'packages/client/src/time/clock.ts': '',
    };
    expect(check(down)).toEqual([]);
    const up = { 'packages/client/src/time/clock.ts': `import type { X } from '../api/c.ts';` };
    expect(check({ ...down, ...up, 'packages/client/src/api/c.ts': '' })).toEqual([
      'imports packages/client/src/time/clock.ts',
    ]);
    const [api, connect] = ['packages/client/src/api/a.ts', 'packages/client/src/client/b.ts'];
    expect(check({ [connect]: `import '../api/a.ts';`, [api]: '' })).toEqual([]);
    expect(check({ [api]: `import '../client/b.ts';`, [connect]: '' })).toEqual([`imports ${api}`]);
  });

  test('the architecture check rejects a source file that imports a test file', () => {
    const files = { 'packages/raft/src/node/a.ts': `import '../../test/b.ts';`, 'packages/raft/test/b.ts': '' };
    expect(check(files)).toEqual(['imports packages/raft/src/node/a.ts']);
  });

  test('the architecture check rejects production code that imports a testing module', () => {
    const files = {
      'packages/lockd/src/testing/index.ts': `import '../index.ts';`,
      'packages/lockd/src/service.ts': `import './testing/index.ts';`,
    };
    expect(check(files)).toEqual([]);
    expect(check({ ...files, 'packages/lockd/src/a.ts': `import './testing/index.ts';` })).toEqual([
      'imports packages/lockd/src/a.ts',
    ]);
    expect(check({ ...files, 'packages/lockd/src/a.ts': `import './service.ts';` })).toEqual([
      'imports packages/lockd/src/a.ts',
    ]);
  });

  test('the architecture check reports an import of a missing file', () => {
    expect(check({ 'packages/lockd/src/a.ts': `import './gone.ts';` })).toEqual(['unresolved packages/lockd/src/a.ts']);
  });

  test('the architecture check throws for a file that does not parse, instead of skipping it', () => {
    expect(() => check({ 'packages/lockd/src/a.ts': 'import {' })).toThrow('does not parse');
  });

  test('the architecture check reports each import cycle once', () => {
    expect(
      check({
        'packages/lockd/src/a.ts': `import { type B } from './b.ts';`,
        'packages/lockd/src/b.ts': `import './c.ts';`,
        'packages/lockd/src/c.ts': `export * from './a.ts';`,
        'packages/lockd/src/d.ts': `import './d.ts';`,
      }),
    ).toEqual(['cycle packages/lockd/src/a.ts', 'cycle packages/lockd/src/d.ts']);
  });

  test('the architecture check allows a cycle of type imports within a folder, but not across folders', () => {
    const files = {
      'packages/lockd/src/a.ts': `import type { B } from './b.ts';`,
      'packages/lockd/src/b.ts': `import type { A } from './a.ts';`,
    };
    expect(check(files)).toEqual([]);
    const across = {
      'packages/lockd/src/b.ts': `import type { A } from './a.ts';\nexport type { C } from './other/c.ts';`,
      'packages/lockd/src/other/c.ts': `export type A = import('../a.ts').A;`,
    };
    expect(check({ ...files, ...across })).toEqual(['cycle packages/lockd/src/a.ts']);
  });

  test('the architecture check allows a cycle of type imports of up to three files, and a larger one only if it is listed as an exception', () => {
    const ring = (...names: readonly string[]): Record<string, string> =>
      Object.fromEntries(
        names.map((name, index) => {
          const next = names[(index + 1) % names.length];
          return [`packages/lockd/src/${name}.ts`, `import type { X } from './${next}.ts';`];
        }),
      );
    const exception = { files: ['a', 'b', 'c', 'd'].map((name) => `packages/lockd/src/${name}.ts`), reason: 'records' };
    expect(check(ring('a', 'b', 'c'))).toEqual([]);
    expect(check(ring('a', 'b', 'c', 'd'))).toEqual(['cycle packages/lockd/src/a.ts']);
    expect(check(ring('a', 'b', 'c', 'd'), [exception])).toEqual([]);
    expect(check(ring('a', 'b', 'c', 'd', 'e'), [exception])).toEqual([
      'cycle packages/lockd/src/a.ts',
      'unused-exception packages/lockd/src/a.ts',
    ]);
  });

  test('the architecture check rejects an import cycle between server folders, even if no single files form a cycle', () => {
    const oneWay = {
      'packages/lockd/src/gateway/a.ts': `import '../leases/inner/b.ts';`,
      'packages/lockd/src/gateway/c.ts': `import './a.ts';`,
      'packages/lockd/src/gateway/types.ts': '',
      'packages/lockd/src/leases/inner/b.ts': '',
    };
    const back = { 'packages/lockd/src/leases/d.ts': `import type { X } from '../gateway/types.ts';` };
    expect(check(oneWay)).toEqual([]);
    expect(check({ ...oneWay, ...back })).toEqual(['folder-cycle packages/lockd/src/gateway/']);
  });

  test('the architecture check reports a second clock.ts in a package', () => {
    expect(check({ 'packages/lockd/src/support/clock.ts': '', 'packages/lockd/src/cli/clock.ts': '' })).toEqual([
      'one-clock packages/lockd/src/cli/clock.ts',
    ]);
  });

  test('the architecture check does not count a clock.ts under testing/ as a package’s second clock', () => {
    expect(check({ 'packages/lockd/src/support/clock.ts': '', 'packages/lockd/src/testing/clock.ts': '' })).toEqual([]);
  });
});

describe('the search for leftovers', () => {
  const kinds = (path: string, text: string): string[] => findLeftovers(path, text).map(({ what }) => what);

  test.each([
    ['core.onProgress = () => this.#check();', ['replaced method']],
    ['storage.recover = async (): Promise<void> => {', ['replaced method']],
    ["Object.defineProperty(term, 'signal', { get });", ['replaced method']],
    ['Reflect.defineProperty(\n  signal,\n  key,\n  { value },\n);', ['replaced method']],
    ['Object.defineProperties(signal, members);', ['replaced method']],
    ['const { defineProperty: define } = Object;', ['replaced method']],
    ['Function.prototype.toString.call(body);', ['function source']],
    ['Object.prototype.toString.call(value);', []],
    ['socket.onopen = () => send();', []],
    ['this.#wake = () => resolve();', []],
    ['  flush: (() => void) | undefined;\nbudget.flush = () => {', []],
  ])('in production code, the repository check reports %j as %j', (text, expected) => {
    expect(kinds('packages/lockd/src/a.ts', text)).toEqual(expected);
    expect(kinds('packages/lockd/test/a.ts', text)).toEqual([]);
  });

  test('a file that may define one member may not define another', () => {
    const define = (key: string) =>
      kinds('packages/client/src/client/lock-client.ts', `Object.defineProperty(this, ${key}, {})`);
    expect([define('REDIS_PORT'), define("'close'")]).toEqual([[], ['replaced method']]);
  });

  test('the repository check finds to-do comments, machine-specific paths and focused tests', () => {
    expect(kinds('docs/a.md', 'first TODO: write this')).toEqual(['marker']);
    expect(kinds('packages/lockd/src/a.ts', '// FIXME later')).toEqual(['marker']);
    expect(kinds('docs/a.md', 'see `/home/somebody/x`')).toEqual(['machine path']);
    expect(kinds('packages/lockd/test/a.test.ts', 'test.only(name, run);')).toEqual(['only']);
  });

  test('the check for machine-specific paths ignores relative paths that contain "home"', () => {
    expect(kinds('docs/a.md', 'a framework/thing, docs/home/x, todos, ./home/y')).toEqual([]);
  });
});

function asLine({ rule, path, message }: Violation): string {
  return `${path}: ${rule}: ${message}`;
}
