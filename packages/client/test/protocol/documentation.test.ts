import { readFileSync } from 'node:fs';
import {
  ACQUIRE_OPTIONS,
  ERROR_CODES,
  jsonCodec,
  parseClientMessage,
  parseServerMessage,
  REQUEST,
} from '@lockd/client/protocol';
import { describe, expect, test } from 'vitest';

const page = readFileSync(new URL('../../PROTOCOL.md', import.meta.url), 'utf8');
const messages = readFileSync(new URL('../../src/protocol/messages.ts', import.meta.url), 'utf8');

test('every client message type of the wire protocol has a docstring', () => {
  const [, table = ''] = /export const REQUEST_DEFINITIONS = \{\n(.*?)\n\}/s.exec(messages) ?? [];
  const documented = [...table.matchAll(/\*\/\n {2}'?([\w-]+)'?: /g)].map(([, type]) => type);
  expect(documented).toEqual(Object.keys(REQUEST));
});

test('every server message type of the wire protocol has a docstring', () => {
  const [, union = ''] = /export type ServerMessage =\n(.*?);\n/s.exec(messages) ?? [];
  const members = union.split(/^ {2}\| /m);
  expect(members.length).toBeGreaterThan(15);
  // After the split, a member's docstring is at the end of the preceding part.
  expect(members.slice(0, -1).filter((before) => !before.trimEnd().endsWith('*/'))).toEqual([]);
});

describe('PROTOCOL.md', () => {
  test('PROTOCOL.md describes every error code that a node sends, and no other', () => {
    const section = page.slice(page.indexOf('## Error codes'));
    const described = [...section.matchAll(/^\| `(LOCKD_\w+)` \|/gm)].map(([, code]) => code);
    const sdkOnly = [
      'LOCKD_WAIT_TIMEOUT',
      'LOCKD_LOST',
      'LOCKD_STALE_TOKEN',
      'LOCKD_OUTCOME_UNKNOWN',
      'LOCKD_CLOSED',
      'LOCKD_UNSUPPORTED',
    ];
    expect(new Set([...described, ...sdkOnly])).toEqual(new Set(ERROR_CODES));
  });

  test('PROTOCOL.md mentions every message of a node, reason for ending a lock, and acquire option', () => {
    const namesIn = (declaration: string, pattern: RegExp): string[] => {
      const [body = ''] = new RegExp(`^export ${declaration}\\b.*?\\n\\n`, 'ms').exec(messages) ?? [];
      return [...body.matchAll(pattern)].map(([, name]) => name as string);
    };
    const messageName = /\| readonly \[\s*'([\w-]+)'/g;
    const expected = [
      ...namesIn('type ServerMessage', messageName).map((name) => `\`["${name}"`),
      ...namesIn('type EndReason', /'([\w-]+)'/g).map((name) => `\`${name}\``),
      ...Object.keys(ACQUIRE_OPTIONS).map((name) => `\`${name}\``),
    ];
    expect(expected.length).toBeGreaterThan(35);
    expect(expected.filter((text) => !page.includes(text))).toEqual([]);
  });

  test('PROTOCOL.md shows only messages that exist', () => {
    const shown = [...page.matchAll(/`\["([\w-]+)"/g)].map(([, type = '']) => type);
    const isDeclared = (type: string): boolean =>
      type in REQUEST || new RegExp(`\\| readonly \\[\\s*'${type}'`).test(messages);
    expect(shown.length).toBeGreaterThan(30);
    expect(shown.filter((type) => !isDeclared(type))).toEqual([]);
  });

  test('the client and the server can parse the example messages in PROTOCOL.md', () => {
    const lines = [...page.matchAll(/^([→←]) (\[\[.*\]\])/gm)].map(
      (match) =>
        [
          match[1] as string,
          (match[2] as string)
            .replaceAll('[…]', '[]')
            .replaceAll('{…}', '{}')
            .replace('{…,"node"', '{"version":1,"clusterId":"c1","members":[],"index":95,"node"')
            .replace('"attaching":true,…}', '"attaching":true}'),
        ] as const,
    );
    expect(lines.length).toBeGreaterThan(12);
    for (const [direction, text] of lines) {
      for (const message of jsonCodec.decode(text)) {
        expect(direction === '→' ? parseClientMessage(message) : parseServerMessage(message)).toBeDefined();
      }
    }
  });
});
