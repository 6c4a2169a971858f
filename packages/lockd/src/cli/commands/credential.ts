import { randomBytes } from 'node:crypto';
import { printableJson, shellWord } from '@lockd/client/portable';
import { PREFIX_RIGHTS } from '../../security/credential.ts';
import { AccessFileError, hashOf, parseAccessFile } from '../../security/parse-access-file.ts';
import { EXIT } from '../common/exit-codes.ts';
import { print, printError, printJson } from '../common/output.ts';
import { type Settings, usage } from '../common/settings.ts';

/** The prefix keeps an auth token from being mistaken for its hash, and lets secret scanners find it. */
const TOKEN_PREFIX = 'lockd_';

/** `lockd credential NAME`: generates an auth token, and prints it with its entry for the access file. */
export function credential(name: string, settings: Settings): Promise<number> {
  settings.refuseEmpty('quota');
  const token = `${TOKEN_PREFIX}${randomBytes(32).toString('base64url')}`;
  const rights = PREFIX_RIGHTS.map((right) => [right, settings.all(right)] as const).filter(
    ([, prefixes]) => prefixes.length > 0,
  );
  // Detect a missing value: in `--force --admin`, the parser would use `--admin` as the prefix.
  for (const [right, prefixes] of rights)
    if (prefixes.some((prefix) => /^-(?:-[a-z]|o$)/.test(prefix)))
      throw usage(`--${right} needs a prefix, such as billing/, or '' for all locks`);
  // Check for commas and wildcards here, because the access file parser's messages refer to JSON, not to flags.
  for (const [right, prefixes] of rights)
    for (const prefix of prefixes) {
      const each = prefix
        .split(',')
        .filter((part) => part.trim() !== '')
        .map((part) => `--${right} ${shellWord(part.trim())}`);
      if (prefix.includes(',')) throw usage(`--${right} takes one prefix: repeat the flag, as in: ${each.join(' ')}`);
      if (prefix.includes('*'))
        throw usage(
          `--${right} takes a prefix, not a pattern: write --${right} billing/, or --${right} '' for all locks`,
        );
    }
  const admin = settings.flag('admin') || undefined;
  if (rights.length === 0 && admin === undefined)
    throw usage('give the credential a right: --see, --use or --force with a prefix, or --admin');
  const entry = { sha256: [hashOf(token)], ...Object.fromEntries(rights), admin, quota: settings.integer('quota') };
  try {
    parseAccessFile(JSON.stringify({ [name]: entry }));
  } catch (error) {
    throw error instanceof AccessFileError ? usage(error.problem) : error;
  }
  // Warn of an empty prefix, because it may come from an unset shell variable.
  for (const [right, prefixes] of rights)
    if (prefixes.includes('')) printError(`lockd: the prefix of --${right} is empty, so it matches every lock`);
  if (settings.isJson) printJson({ name, token, entry });
  else
    print(
      'Give this auth token to the clients, as LOCKD_CREDENTIALS. It is not stored anywhere:',
      '',
      `  ${token}`,
      '',
      'Add this entry between the outer braces of the access file, on every node:',
      '',
      `  ${printableJson(name)}: ${printableJson(entry)},`,
    );
  return Promise.resolve(EXIT.ok);
}
