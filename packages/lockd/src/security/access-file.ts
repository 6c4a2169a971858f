import { statSync } from 'node:fs';
import { readTextFile } from '@lockd/client/node';
import { fileFailure } from '@lockd/client/portable';
import type { AccessFileStatus } from '@lockd/client/protocol';
import { bareToken, ConfigurationError } from '../config/config.ts';
import type { Clock } from '../support/clock.ts';
import { auditLoggerOf, type LogFields, type Logger } from '../support/log.ts';
import { type Credential, PREFIX_RIGHTS } from './credential.ts';
import {
  AccessFileError,
  hashOf,
  isSubject,
  listedHashOf,
  type Proofs,
  parseAccessFile,
  subjectKey,
} from './parse-access-file.ts';

const POLL_INTERVAL_MS = 1000;
const MAX_FILE_BYTES = 1024 * 1024;
const SHOWN_HASH_LENGTH = 12;

export interface AccessFileDependencies {
  readonly path: string;
  readonly clock: Clock;
  readonly log: Logger;
  /** Whether the node asks clients for certificates. */
  readonly hasClientCa: boolean;
  /** Returns the content of the file, or undefined if it cannot have changed. Default: reads `path`. */
  readonly read?: (isFirst: boolean) => string | undefined;
}

/**
 * An authenticated credential. `proof` is the auth token hash or certificate subject that matched its entry in the
 * access file.
 */
export interface Proven {
  readonly credential: Credential;
  readonly proof: string;
}

/** The credentials of `--access-file`. If the file changes and is invalid, the last valid version stays in force. */
export class AccessFile {
  readonly #listeners: (() => void)[] = [];
  readonly #dependencies: AccessFileDependencies;
  #proofs: Proofs = new Map();
  #hash = '';
  #credentials: readonly Credential[] = [];
  /** The content that was read last, valid or not. */
  #content: string | undefined;
  /** Why the file on disk could not be loaded. Undefined if it is in force. */
  #problem: string | undefined;
  /** Warnings that were logged for this version of the file. */
  readonly #warned = new Set<string>();

  /** Throws a {@link ConfigurationError} if the file cannot be read or is invalid. */
  constructor(dependencies: AccessFileDependencies) {
    this.#dependencies = dependencies;
    try {
      this.#load(true);
    } catch (error) {
      throw new ConfigurationError(`--access-file ${fileFailure(dependencies.path, error)}`);
    }
  }

  get status(): AccessFileStatus {
    return { hash: this.#hash, isStale: this.#problem !== undefined };
  }

  /** The credentials in force, sorted by name. Each version of the file has a new array. */
  get credentials(): readonly Credential[] {
    return this.#credentials;
  }

  /**
   * Returns the current credential for an auth token hash or certificate subject, or undefined if it was removed from
   * the file.
   */
  credentialOf(proof: string): Credential | undefined {
    return this.#proofs.get(proof)?.credential;
  }

  /** Looks up an auth token. Only hashes are compared, so the time of a lookup reveals nothing about an auth token. */
  byToken(token: string): Proven | undefined {
    const proven = this.#proven(listedHashOf(this.#proofs, token));
    // Warn if the client sent a listed hash as its auth token. The parser cannot detect that mix-up, because an auth
    // token of 64 hexadecimal digits looks like a hash.
    const listed = proven === undefined ? this.#proofs.get(bareToken(token).toLowerCase()) : undefined;
    if (listed !== undefined)
      this.warnOnce(
        `line ${listed.line}: a client has sent the "sha256" of "${listed.credential.name}" as its auth token. The file needs the hash, but the client must send the token itself: lockd credential NAME generates both`,
      );
    return proven;
  }

  /** Looks up the subject of a client certificate that the node has verified. */
  bySubject(subject: string): Proven | undefined {
    return this.#proven(subjectKey(subject));
  }

  /** Logs a probable mistake, once for each version of the file. `problem` must not depend on what clients send. */
  warnOnce(problem: string): void {
    if (this.#warned.has(problem)) return;
    this.#warned.add(problem);
    this.#dependencies.log.warn('check the access file', { file: this.#dependencies.path, problem });
  }

  /** Calls `listener` after each change of the credentials. */
  subscribe(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Checks the file for changes once a second. Returns a function that stops this. */
  keepFresh(): () => void {
    const { clock } = this.#dependencies;
    const poll = (): void => {
      cancel = clock.after(POLL_INTERVAL_MS, poll);
      this.reload();
    };
    let cancel = clock.after(POLL_INTERVAL_MS, poll);
    return () => cancel();
  }

  reload(): void {
    const { path: file, log } = this.#dependencies;
    const [hash, problem, proofs] = [this.#hash, this.#problem, this.#proofs];
    try {
      if (!this.#load(false)) return;
    } catch (error) {
      this.#problem = (error as Error).message;
      const fields =
        error instanceof AccessFileError ? { line: error.line, reason: error.problem } : { reason: this.#problem };
      if (this.#problem !== problem)
        log.error('cannot reload the access file: keeping its last valid version', { file, ...fields });
      return;
    }
    if (this.#hash !== hash || problem !== undefined) log.info('reloaded the access file', { file, hash: this.#hash });
    if (this.#hash === hash) return;
    this.#logChanges(proofs);
    for (const listener of this.#listeners) listener();
  }

  /**
   * Writes an audit line for each credential. Call this at startup, because the file may have changed while the node
   * was down.
   */
  logCredentials(): void {
    const log = auditLoggerOf(this.#dependencies.log);
    for (const { fields } of entriesOf(this.#proofs).values()) log.info('the access file has a credential', fields);
  }

  #logChanges(earlier: Proofs): void {
    const log = auditLoggerOf(this.#dependencies.log);
    const [before, after] = [entriesOf(earlier), entriesOf(this.#proofs)];
    for (const [name, { fields, proofs }] of after) {
      const old = before.get(name);
      if (old === undefined) {
        log.info('the access file adds a credential', fields);
        continue;
      }
      const proofsAdded = proofs.difference(old.proofs).size;
      const proofsRemoved = old.proofs.difference(proofs).size;
      if (proofsAdded + proofsRemoved > 0 || JSON.stringify(fields) !== JSON.stringify(old.fields))
        log.info('the access file changes a credential', { ...fields, proofsAdded, proofsRemoved });
    }
    for (const [name, { fields }] of before)
      if (!after.has(name)) log.info('the access file removes a credential', fields);
  }

  #proven(proof: string | undefined): Proven | undefined {
    const credential = proof === undefined ? undefined : this.credentialOf(proof);
    return proof === undefined || credential === undefined ? undefined : { credential, proof };
  }

  /**
   * Loads the access file. Returns false if its content is unchanged. Throws if the file cannot be read or is invalid.
   */
  #load(isFirst: boolean): boolean {
    const { path, read = (first) => readFile(path, first), hasClientCa } = this.#dependencies;
    const before = this.#content;
    // Forget the content first, so that after a failed read even unchanged content is loaded again.
    this.#content = undefined;
    this.#content = read(isFirst) ?? before;
    if (this.#content === before || this.#content === undefined) return false;
    this.#proofs = parseAccessFile(this.#content);
    const entries = [...this.#proofs].sort(([a], [b]) => (a < b ? -1 : 1));
    const meaning = entries.map(([proof, { credential }]) => [proof, credential]);
    this.#hash = hashOf(JSON.stringify(meaning)).slice(0, SHOWN_HASH_LENGTH);
    const byName = new Map(entries.map(([, { credential }]) => [credential.name, credential]));
    this.#credentials = [...byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
    this.#problem = undefined;
    this.#warned.clear();
    for (const [proof, { line }] of entries)
      if (isSubject(proof) && /[^\S ]|\p{Cf}/u.test(proof))
        this.warnOnce(
          `line ${line}: "certificate" has an invisible character, such as a no-break space: type it again`,
        );
    const [, certified] = entries.find(([proof]) => isSubject(proof)) ?? [];
    if (certified !== undefined && !hasClientCa)
      this.warnOnce(`line ${certified.line}: "certificate" has no effect: set --client-tls-ca`);
    return true;
  }
}

/** Returns the rights of each credential, as fields for the log, and its hashes and subjects. */
function entriesOf(all: Proofs): ReadonlyMap<string, { readonly fields: LogFields; readonly proofs: Set<string> }> {
  const entries = new Map<string, { readonly fields: LogFields; readonly proofs: Set<string> }>();
  for (const [proof, { credential }] of all) {
    const { name, isAdmin, quota } = credential;
    const rights = PREFIX_RIGHTS.map((right) => [right, JSON.stringify(credential.prefixesOf(right))] as const);
    const entry = entries.get(name) ?? {
      fields: { credential: name, ...Object.fromEntries(rights), admin: isAdmin, quota },
      proofs: new Set(),
    };
    entries.set(name, entry);
    entry.proofs.add(proof);
  }
  return entries;
}

/**
 * Reads the access file. A pipe, such as a shell makes for `<(…)`, can be read only once, so later calls return
 * undefined for it.
 */
function readFile(path: string, isFirst: boolean): string | undefined {
  const stats = statSync(path);
  if (stats.size > MAX_FILE_BYTES) throw new Error(`the file has more than ${MAX_FILE_BYTES} bytes: remove entries`);
  return isFirst || stats.isFile() || stats.isDirectory() ? readTextFile(path) : undefined;
}
