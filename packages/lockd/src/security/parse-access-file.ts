/** Parses the access file (docs/reference/access.md). Errors never quote a value that may be an auth token. */
import { createHash } from 'node:crypto';
import { type JsonValue, parseJsonc, printable } from '@lockd/client/portable';
import { canonicalName, nameProblem } from '@lockd/client/protocol';
import { bareToken } from '../config/config.ts';
import { Credential, PREFIX_RIGHTS, type PrefixRight } from './credential.ts';

export class AccessFileError extends Error {
  override readonly name = 'AccessFileError';
  /** Counted from 1. */
  readonly line: number;
  /** The cause and the remedy. */
  readonly problem: string;

  constructor(line: number, problem: string) {
    super(`line ${line}: ${problem}`);
    this.line = line;
    this.problem = problem;
  }
}

/** A credential, and the line of the access file that lists its auth token hash or certificate subject. */
export interface Listed {
  readonly credential: Credential;
  readonly line: number;
}

/**
 * Maps auth token hashes (`hashOf`) and certificate subjects (`subjectKey`) to credentials. Only subject keys begin
 * with `[`.
 */
export type Proofs = ReadonlyMap<string, Listed>;

const FIELDS: readonly string[] = ['sha256', 'certificate', ...PREFIX_RIGHTS, 'admin', 'quota'];
const CREDENTIAL_NAME = /^[A-Za-z0-9._@-]{1,64}$/;
const EXAMPLE = '{ "billing": { "sha256": ["…"], "use": ["billing/"] } }';
const GENERATE = 'lockd credential NAME generates an auth token and its entry';

/** Returns the SHA-256 hash of a text, in lowercase hexadecimal. */
export function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}

/** Throws {@link AccessFileError} for the first mistake. */
export function parseAccessFile(content: string): Proofs {
  const proofs = new Map<string, Listed>();
  const root = parseJsonc(content, (remedy, line) => fail({ line }, `not JSON: ${remedy}`));
  if (root === undefined) fail({ line: 1 }, 'the file is empty: write {} for a file without credentials');
  if (root.text !== '{') fail(root, `the file must be a JSON object with one entry for each credential: ${EXAMPLE}`);
  for (const [name, { key, value }] of membersOf(root)) {
    if (!CREDENTIAL_NAME.test(name))
      fail(key, 'the name of a credential must have 1 to 64 letters, digits, ".", "_", "@" and "-"');
    if (value.text !== '{') fail(value, `each credential must be an object, as in ${EXAMPLE}`);
    const fields = membersOf(value);
    for (const [field, member] of fields) if (!FIELDS.includes(field)) fail(member.key, unknownField(field));
    const valueOf = (field: string): JsonValue | undefined => fields.get(field)?.value;
    const prefixes = (right: PrefixRight): string[] => stringsOf(valueOf(right), right).map(prefixOf);
    const credential = new Credential(name, {
      see: prefixes('see'),
      use: prefixes('use'),
      force: prefixes('force'),
      admin: adminOf(valueOf('admin')),
      quota: quotaOf(valueOf('quota')),
    });
    const own = [
      ...stringsOf(valueOf('sha256'), 'sha256').map((each) => [listedHash(each), each] as const),
      ...stringsOf(valueOf('certificate'), 'certificate').map((each) => [listedSubject(each), each] as const),
    ];
    if (own.length === 0) fail(key, `"${name}" has no "sha256" and no "certificate": ${GENERATE}`);
    for (const [proof, source] of own) {
      const other = proofs.get(proof);
      if (other !== undefined && other.credential !== credential)
        fail(
          source,
          `"${other.credential.name}" has the same ${isSubject(proof) ? 'certificate' : 'hash'} in line ${other.line}: give each credential its own, or merge the entries`,
        );
      proofs.set(proof, { credential, line: source.line });
    }
  }
  return proofs;
}

function fail({ line }: Pick<JsonValue, 'line'>, problem: string): never {
  throw new AccessFileError(line, problem);
}

function membersOf({ items }: JsonValue): ReadonlyMap<string, { readonly key: JsonValue; readonly value: JsonValue }> {
  const members = new Map<string, { readonly key: JsonValue; readonly value: JsonValue }>();
  for (let position = 0; position < items.length; position += 2) {
    const [key, value] = items.slice(position, position + 2) as [JsonValue, JsonValue];
    const first = members.get(textOf(key));
    if (first !== undefined)
      fail(key, `${shownKey(textOf(key))} is already in line ${first.key.line}: merge the two, or remove one`);
    members.set(textOf(key), { key, value });
  }
  return members;
}

function textOf({ text }: JsonValue): string {
  return JSON.parse(text) as string;
}

/**
 * Returns a JSON key for an error message. A long or unusual key is not quoted, because it may be a misplaced auth
 * token.
 */
function shownKey(key: string): string {
  return /^[\w .@-]{1,24}$/.test(key) ? `"${key}"` : 'this key';
}

function unknownField(field: string): string {
  if (/token|secret|password|hash/i.test(field))
    return `${shownKey(field)} is not a field: put the hash of the auth token into "sha256". ${GENERATE}`;
  return `${shownKey(field)} is not a field: a credential has ${FIELDS.map((each) => `"${each}"`).join(', ')}`;
}

/** Accepts one string or an array of them. */
function stringsOf(value: JsonValue | undefined, field: string): readonly JsonValue[] {
  if (value === undefined) return [];
  const items = value.text === '[' ? value.items : [value];
  const other = items.find(({ text }) => !text.startsWith('"'));
  const isRight = PREFIX_RIGHTS.some((right) => right === field);
  const expected = isRight ? 'name prefixes, such as ["billing/"], or [""] for all locks' : 'strings';
  if (other !== undefined) fail(other, `"${field}" must be an array of ${expected}`);
  return items;
}

/**
 * Common mistakes in a prefix, such as wildcards, with their error messages. A character written as `\uXXXX` is not
 * checked.
 */
const PREFIX_MISTAKES: readonly (readonly [RegExp, string])[] = [
  [
    /\*|^\^|[$%]$/,
    'a prefix is plain text, not a pattern: write "billing/" for all names that begin with it, and "" for all locks',
  ],
  [/,/, 'a prefix contains a comma: give each prefix its own quotes, as in ["billing/", "mail/"]'],
  [/^ | $/, 'a prefix begins or ends with a space: remove it'],
  [/\$\{|\{\{/, 'a prefix contains a template variable, which lockd does not replace: write the actual prefix instead'],
];
const ESCAPE_HINT = 'If your lock names do contain this character, write it as a \\uXXXX escape';

function prefixOf(value: JsonValue): string {
  const [written, prefix] = [value.text.slice(1, -1), textOf(value)];
  for (const [mistake, problem] of PREFIX_MISTAKES)
    if (mistake.test(written)) fail(value, `${problem}. ${ESCAPE_HINT}`);
  if (!prefix.isWellFormed()) fail(value, 'a prefix contains half of a surrogate pair: write the whole character');
  // Reject invisible characters and text that is not NFC. Names are compared exactly, so the prefix would not match
  // names that look the same.
  if (printable(written) !== written)
    fail(
      value,
      `the prefix "${printable(written)}" has an invisible character, or is not in Unicode form NFC: type it again. If your lock names are written this way, copy the prefix from this message`,
    );
  const canonical = canonicalName(prefix);
  if (canonical !== '' && nameProblem(canonical) !== undefined)
    fail(value, 'a prefix is longer than any lock name: shorten it');
  return canonical;
}

function adminOf(value: JsonValue | undefined): boolean {
  if (value !== undefined && value.text !== 'true' && value.text !== 'false')
    fail(value, '"admin" must be true or false, without quotes: it applies to the whole cluster');
  return value?.text === 'true';
}

function quotaOf(value: JsonValue | undefined): number | undefined {
  if (value === undefined) return undefined;
  // Accept only plain digits: `10.000` is ten in JSON, but ten thousand to many people.
  if (!/^[1-9]\d{0,14}$/.test(value.text))
    fail(value, '"quota" must be a whole number of at least 1, without quotes or separators. Omit it for no limit');
  return Number(value.text);
}

const HASHES_OF_NOTHING: readonly string[] = ['', '\n'].map(hashOf);

/** Parses a `sha256` value of the access file. Also accepts the whole output of `sha256sum` and `openssl dgst`. */
function listedHash(value: JsonValue): string {
  const hash = /^(?:sha256:|\S*\(stdin\)= )?([\da-f]{64})(?: +\*?-)?$/.exec(textOf(value).trim().toLowerCase())?.[1];
  if (hash === undefined)
    fail(
      value,
      `"sha256" must be the hash of an auth token, in 64 hexadecimal digits, not the token itself: ${GENERATE}`,
    );
  if (HASHES_OF_NOTHING.includes(hash)) fail(value, `this is the hash of an empty auth token: ${GENERATE}`);
  return hash;
}

function listedSubject(value: JsonValue): string {
  return (
    subjectKey(textOf(value).replace(/^\s*subject\s*[=:]/i, '')) ??
    fail(
      value,
      '"certificate" must be a whole subject, such as "CN=oncall, O=Example": openssl x509 -noout -subject -in FILE prints it',
    )
  );
}

/**
 * Matches one `TYPE=value` attribute of a certificate subject. Other Unicode spaces around the value stay part of it,
 * because they make a different subject.
 */
const ATTRIBUTE = /\s*([\w.]+)\s*= *("(?:[^"\\]|\\.)*"\s*|(?:[^,\\]|\\.)+)(?:,|$)/gy;

/**
 * Normalizes a certificate subject, because tools differ in attribute order, spaces and quoting. Returns undefined if
 * `subject` is not a valid subject.
 */
export function subjectKey(subject: string): string | undefined {
  const matches = [...subject.matchAll(ATTRIBUTE)];
  if (matches.length === 0 || matches.map(([whole]) => whole).join('') !== subject) return undefined;
  const attributes = matches.map(([, type = '', written = '']) => {
    const value = written
      .replace(/(?<!\\)[ \t\r\n]+$/, '')
      .replace(/^"(.*)"$/, '$1')
      // OpenSSL writes non-ASCII characters as hexadecimal bytes.
      .replace(/((?:\\[\dA-F]{2})+)|\\(.)/gi, (_, bytes: string | undefined, character: string) =>
        bytes === undefined ? character : Buffer.from(bytes.replaceAll('\\', ''), 'hex').toString(),
      );
    return `${type.toUpperCase()}=${value}`;
  });
  return JSON.stringify(attributes.sort());
}

export function isSubject(proof: string): boolean {
  return proof.startsWith('[');
}

/**
 * Returns the hash under which an auth token is listed, or undefined. The token is also tried with a trailing line
 * feed, which `echo TOKEN | sha256sum` adds.
 */
export function listedHashOf(proofs: Proofs, given: string): string | undefined {
  const token = bareToken(given);
  const exact = hashOf(token);
  const hash = proofs.has(exact) ? exact : hashOf(`${token}\n`);
  return proofs.has(hash) ? hash : undefined;
}
