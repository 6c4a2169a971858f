import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { canonicalName } from '@lockd/client/protocol';
import * as fc from 'fast-check';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { StatusRow } from '../../src/cli/client/cluster-status.ts';
import { accessWarnings } from '../../src/cli/commands/status-access.ts';
import { AccessFile } from '../../src/security/access-file.ts';
import { Credential } from '../../src/security/credential.ts';
import { AccessFileError, hashOf, parseAccessFile } from '../../src/security/parse-access-file.ts';
import { createLogger, silentLogger } from '../../src/support/log.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { accessText } from './access-fixture.ts';

const TOKEN = 'lockd_the-auth-token-of-the-billing-team';
const HASH = hashOf(TOKEN);
const FILE = `{\n  "billing": {\n    "sha256": ["${HASH}"],\n    "use": ["billing/"]\n  }\n}\n`;

/** Returns the file with another text in place of the field in line 4. */
const withField = (text: string): string => FILE.replace('"use": ["billing/"]', () => text);

function open(text: string, hasClientCa = true) {
  const [clock, lines] = [new FakeClock(), [] as string[]];
  const log = createLogger({ level: 'info', format: 'human', clock, write: (line) => lines.push(line) });
  const disk: { text: string | Error } = { text };
  const read = (): string => {
    if (disk.text instanceof Error) throw disk.text;
    return disk.text;
  };
  return { file: new AccessFile({ path: 'access.json', clock, log, hasClientCa, read }), disk, clock, lines };
}

test.each([
  ['CRLF', FILE.replaceAll('\n', '\r\n')],
  [
    'comments and CR',
    `// teams\n${withField('/* "force": [""], */ "use": ["billing/"] // "admin": true')}`.replaceAll('\n', '\r'),
  ],
  ['trailing commas', withField('"use": ["billing/",],').replace('  }', '  },')],
  ['strings instead of arrays', FILE.replaceAll(/[[\]]/g, '')],
  ['an upper-case hash', FILE.replace(HASH, HASH.toUpperCase())],
  ['the output of sha256sum', FILE.replace(HASH, `${HASH}  -`)],
  ['the output of openssl dgst', FILE.replace(HASH, `SHA2-256(stdin)= ${HASH}`)],
  ['a hash twice in one entry', FILE.replace(HASH, `${HASH}", "sha256:${HASH}`)],
  [
    'rights that add nothing',
    withField('"see": ["billing/x"], "use": ["billing/", "billing/y"], "force": [], "admin": false'),
  ],
])('an access file in an unusual notation (%s) grants the same rights as the plain form of the file', (_, text) => {
  expect(open(text).file.status).toEqual(open(FILE).file.status);
  expect(open(text).file.byToken(TOKEN)?.credential.may('use', 'billing/1')).toBe(true);
});

test.each([
  [withField('"uses": ["billing/"]'), 4, /"uses" is not a field: a credential has .*"use"/],
  [withField('"Use": ["billing/"]'), 4, /"Use" is not a field/],
  [withField('"__proto__": {"admin": true}'), 4, /is not a field/],
  [withField(`"token": "${TOKEN}"`), 4, /put the hash of the auth token into "sha256"/],
  [withField(`"${TOKEN}": true`), 4, /this key is not a field/],
  [withField('"use": ["a/"],\n"\\u0075se": ["b/"]'), 5, /"use" is already in line 4: merge/],
  [FILE.replace('  }', '  },\n"billing": {}'), 6, /"billing" is already in line 2/],
  [
    FILE.replace('  }', `  },\n"mail": {"sha256": "${HASH.toUpperCase()}"}`),
    6,
    /"billing" has the same hash in line 3/,
  ],
  [
    '{"a": {"certificate": "CN=x,O=y"},\n"b": {"certificate": "o = y, cn = x"}}',
    2,
    /"a" has the same certificate in line 1/,
  ],
  [FILE.replace(HASH, TOKEN), 3, /not the token itself: lockd credential/],
  [FILE.replace(HASH, HASH.slice(1)), 3, /64 hexadecimal digits/],
  [FILE.replace(HASH, hashOf('\n')), 3, /hash of an empty auth token/],
  [FILE.replace(`"${HASH}"`, ''), 2, /has no "sha256" and no "certificate"/],
  [withField('"use": ["billing/*"]'), 4, /not a pattern: write "billing\/"/],
  [withField('"see": "*"'), 4, /"" for all locks/],
  [withField('"use": ["^billing/"]'), 4, /not a pattern/],
  [withField('"use": ["billing/,mail/"]'), 4, /its own quotes/],
  [withField('"use": ["billing/ "]'), 4, /ends with a space/],
  [withField('"use": ["{{ team }}/"]'), 4, /template variable/],
  [withField('"use": ["billing/\u200b"]'), 4, /"billing\/\\u200b" has an invisible character/],
  [withField('"use": ["cafe\u0301/"]'), 4, /"cafe\\u0301\/" .* not in Unicode form NFC/],
  [withField('"use": ["\\ud83d"]'), 4, /half of a surrogate pair/],
  [FILE.replaceAll(' ', '\u00a0'), 2, /remove the invisible character, such as a no-break space/],
  [withField(`"use": ${'['.repeat(500_000)}`), 4, /nested deeper than 16 levels/],
  [withField(`"use": ["${'x'.repeat(513)}"]`), 4, /longer than any lock name/],
  [withField('"see": true'), 4, /or \[""\] for all locks/],
  [withField('"see": [\nnull]'), 5, /array of name prefixes/],
  [withField('"admin": "false"'), 4, /true or false, without quotes/],
  [withField('"admin": ["billing/"]'), 4, /applies to the whole cluster/],
  ...['0', '-1', '"10"', '10.000', 'null'].map((quota) => [withField(`"quota": ${quota}`), 4, /whole number/] as const),
  [withField('"certificate": "oncall"'), 4, /whole subject/],
  [withField('"certificate": "/CN=oncall"'), 4, /openssl x509/],
  [withField("'use': []"), 4, /straight double quotes/],
  [withField('# a comment'), 4, /begin with \/\//],
  [FILE.replace('],', ']'), 4, /missing comma/],
  [FILE.replace('billing', 'the team'), 2, /name of a credential/],
  [`{\n"billing": "${TOKEN}"}`, 2, /must be an object/],
  [`\n[${FILE}]`, 2, /must be a JSON object/],
  [['```json', FILE, '```'].join('\n'), 1, /Markdown code block/],
  [`${FILE}{}`, 7, /not JSON/],
  ['// nothing yet\n', 1, /empty: write \{\}/],
  [Buffer.from(FILE, 'utf16le').toString(), 1, /save the file as UTF-8/],
] as const)(
  'the error for an invalid access file has the line number and omits the auth token (case %#)',
  (text, line, problem) => {
    const parse = (): unknown => parseAccessFile(text);
    expect(parse).toThrow(expect.objectContaining({ line, problem: expect.stringMatching(problem) }));
    expect(parse).toThrow(expect.objectContaining({ message: expect.not.stringContaining(TOKEN) }));
    expect(() => open(text)).toThrow(`--access-file access.json: line ${line}: `);
  },
);

test('an access file may have a byte order mark, but no other encoding than UTF-8', () => {
  const path = join(mkdtempSync(join(tmpdir(), 'lockd-access-')), 'access.json');
  onTestFinished(() => rmSync(dirname(path), { recursive: true }));
  const load = (encoding: BufferEncoding, text: string): AccessFile => {
    writeFileSync(path, text, encoding);
    return new AccessFile({ path, clock: new FakeClock(), log: silentLogger, hasClientCa: true });
  };
  expect(load('utf8', `\uFEFF${FILE}`).status).toEqual(open(FILE).file.status);
  expect(() => load('utf16le', `\uFEFF${FILE}`)).toThrow(/not UTF-8 text.*save it as UTF-8/);
  expect(() => load('latin1', withField('"use": ["café/"]'))).toThrow(/not UTF-8 text.*save it as UTF-8/);
});

test('every truncation of an access file is rejected', () => {
  for (let length = 0; length < FILE.trimEnd().length; length++)
    expect(() => parseAccessFile(FILE.slice(0, length))).toThrow(AccessFileError);
  expect(() => parseAccessFile(FILE.slice(0, 50))).toThrow(/line 3: not JSON: the file ends too early/);
});

test.each([
  ['\\u002a', '*x', 'x'],
  ['cafe\\u0301/', 'cafe\u0301/1', 'caf\u00e9/1'],
  ['caf\u00e9/', 'caf\u00e9/1', 'cafe\u0301/1'],
  ['😀', '😀1', '😁1'],
  ['\\ufdd0', '\ufdd0x', '\ud83dx'],
  ['https://a/', 'https://a/b', 'https:'],
])(
  'the access file prefix "%s" matches lock names literally, without patterns or Unicode normalization',
  (prefix, match, other) => {
    const credential = open(withField(`"use": ["${prefix}"]`)).file.byToken(TOKEN)?.credential;
    expect([match, other].map((name) => credential?.may('see', canonicalName(name)))).toEqual([true, false]);
  },
);

test('a credential has a right for a lock if and only if the lock’s name starts with one of the credential’s prefixes', async () => {
  const text = fc.string({ unit: fc.constantFrom('a', 'b', '/'), maxLength: 4 });
  await fc.assert(
    fc.property(fc.array(text), text, (use, name) => {
      const credential = new Credential('c', { see: [], use, force: [], admin: false, quota: undefined });
      expect(credential.may('see', name)).toBe(use.some((prefix) => name.startsWith(prefix)));
      expect(credential.may('force', name)).toBe(false);
    }),
    { numRuns: 1000 },
  );
});

test.each(['CN=Jörg, O=Acme\\, Inc', 'subject=O = "Acme, Inc", CN = J\\C3\\B6rg', 'o=Acme\\, Inc,cn=Jörg'])(
  'the access file entry for the subject %s matches only a certificate with exactly those attributes',
  (certificate) => {
    const { file } = open(JSON.stringify({ ops: { certificate } }));
    const subjects = ['CN=Jörg, O=Acme\\, Inc', 'CN=Jörg', 'CN=Jörg\\, O=Acme\\, Inc', 'CN=Jörg, O=Acme\\, Inc, OU=x'];
    expect(subjects.map((subject) => file.bySubject(subject)?.credential.name)).toEqual([
      'ops',
      undefined,
      undefined,
      undefined,
    ]);
  },
);

test('a certificate subject with an additional Unicode space does not match the subject in the access file', () => {
  const { file } = open(JSON.stringify({ ops: { certificate: 'CN = ops , O=Acme\n' } }));
  const subjects = ['CN=ops, O=Acme', 'CN=ops\u00a0, O=Acme', 'CN=\u2003ops, O=Acme', 'CN=ops, O=Acme\ufeff'];
  expect(subjects.filter((subject) => file.bySubject(subject) !== undefined)).toEqual(['CN=ops, O=Acme']);
});

test('an auth token matches its hash in the access file even if the hash includes the trailing newline of echo', () => {
  expect(open(FILE.replace(HASH, hashOf(`${TOKEN}\n`))).file.byToken(TOKEN)).toBeDefined();
});

test('a node warns once, with the line number, if the access file has a token instead of its hash, or a certificate but no CA', () => {
  const { file, lines } = open(withField('"certificate": "CN=x"'), false);
  expect([file.byToken(HASH), file.byToken(HASH)]).toEqual([undefined, undefined]);
  expect(lines).toEqual([
    expect.stringMatching(/line 4: .*set --client-tls-ca/),
    expect.stringMatching(/line 3: a client has sent the/),
  ]);
});

test('a node keeps the last valid access file if the file is half-written or missing, and logs the error once', () => {
  const { file, disk, clock, lines } = open(FILE);
  const stop = file.keepFresh();
  let changes = 0;
  file.subscribe(() => changes++);
  const after = (text: string | Error) => {
    disk.text = text;
    for (let second = 0; second < 3; second++) clock.advance(1000);
    return [file.byToken(TOKEN) !== undefined, file.status.isStale, changes, ...lines.splice(0)];
  };
  expect(after(FILE.slice(0, 50))).toEqual([
    true,
    true,
    0,
    expect.stringMatching(/ERROR .* line=3 reason="not JSON: the file ends too early/),
  ]);
  expect(after(FILE)).toEqual([true, false, 0, expect.stringContaining('reloaded')]);
  expect(after(new Error('ENOENT'))).toEqual([true, true, 0, expect.stringContaining('ENOENT')]);
  expect(after(FILE)).toEqual([true, false, 0, expect.stringContaining('reloaded')]);
  expect(after('{}')).toEqual([
    false,
    false,
    1,
    expect.stringContaining('reloaded'),
    expect.stringContaining('removes a credential'),
  ]);
  stop();
  expect(after(FILE)).toEqual([false, false, 1]);
});

test('reloading the access file logs each added, changed or removed credential, without its hash', () => {
  const { file, disk, lines } = open(
    accessText({ same: { see: '' }, grows: { see: 'a/' }, goes: { see: '' }, rotates: {} }),
  );
  const sha256 = 'a'.repeat(64);
  disk.text = accessText({
    same: { see: '' },
    grows: { use: 'a/' },
    comes: { force: '', admin: true },
    rotates: { sha256 },
  });
  file.reload();
  expect(lines.slice(1)).toEqual([
    expect.stringMatching(/changes a credential credential=grows .*use=\S*a\//),
    expect.stringMatching(/adds a credential credential=comes .*admin=true/),
    expect.stringMatching(/changes a credential credential=rotates .*proofsAdded=1 proofsRemoved=1/),
    expect.stringMatching(/removes a credential credential=goes/),
  ]);
  expect(lines.join()).not.toContain(sha256);
});

test('missing outer braces in the access file, and a no-break space in a certificate subject, are reported by name', () => {
  expect(() => open(`  "a": {"sha256":["${'a'.repeat(64)}"]},`)).toThrow('the outer braces are missing');
  expect(open('{"a":{"certificate":"CN=on\u00a0call"}}').lines.join()).toContain('no-break space');
});

describe('lockd status', () => {
  const row = (name: string, more: Partial<StatusRow> = {}): StatusRow =>
    ({ name, reachable: true, ready: true, reason: null, ...more }) as StatusRow;
  const accessFile = { hash: 'aaa', isStale: false };

  test('lockd status prints no access file warning if no node has such a file, or all have the same one', () => {
    expect(accessWarnings([row('n1'), row('n2', { ready: null })])).toEqual([]);
    expect(
      accessWarnings([row('n1', { accessFile }), row('n2', { accessFile }), row('n3', { reachable: false })]),
    ).toEqual([]);
  });

  test('lockd status names each node whose access file is different, missing or invalid', () => {
    const nodes = [
      row('n1', { accessFile }),
      row('n2', { accessFile: { hash: 'bbb', isStale: true } }),
      row('n4'),
      row('n5', { reachable: false, errorCode: 'LOCKD_UNAUTHORIZED' }),
    ];
    expect(accessWarnings(nodes)).toEqual(
      [/differ \(aaa on n1; bbb on n2\)/, /no access file on n4/, /on n2 is invalid/, /refused by n5/].map((pattern) =>
        expect.stringMatching(pattern),
      ),
    );
  });
});
