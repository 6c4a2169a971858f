import { readFileSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { fileFailure } from '../settings/file-failure.ts';
import { realClock, warningClockOf } from '../time/clock.ts';
import { warn } from '../warnings/warn.ts';
import { type PemParts, type PemProblem, pemProblem } from './pem-files.ts';

type Part = keyof PemParts<unknown>;

const clock = warningClockOf(realClock);
const PARTS: readonly Part[] = ['ca', 'cert', 'key'];

interface TlsFileOptions {
  /** Returns how a message about a file begins, such as `--tls-ca:`. */
  readonly labelOf: (part: Part) => string;
  /** Whether unusable contents fail the first read too, like an unreadable file. */
  readonly isStrict: boolean;
}

/**
 * Returns TLS options whose getters read a client's PEM files again for each connection. While the files are unreadable
 * or unusable, as in the middle of a rotation, they return the last good set. Throws if the first read fails.
 */
export function tlsInFiles(files: PemParts<string>, { labelOf, isStrict }: TlsFileOptions): PemParts<string> {
  const errorOf = ({ part, text }: PemProblem, cause?: unknown): Error =>
    new Error(`${labelOf(part)} ${text}`, { cause });
  const readers = PARTS.map((part) => {
    const path = files[part];
    const read = path === undefined ? undefined : readerOf(path);
    return (): string | undefined => {
      try {
        return read?.();
      } catch (error) {
        throw errorOf({ part, text: fileFailure(path as string, error) }, error);
      }
    };
  });
  const readAll = (): PemParts<string> => {
    const [ca, cert, key] = readers.map((read) => read());
    return { ca, cert, key };
  };
  const checked = (pem: PemParts<string>): PemParts<string> => {
    const problem = pemProblem(files, pem);
    if (problem !== undefined) throw errorOf(problem);
    return pem;
  };

  let current = isStrict ? checked(readAll()) : readAll();
  let lastFailure: string | undefined;
  let isFresh = false;

  function refreshed(): PemParts<string> {
    if (isFresh) return current;
    // A connection calls its getters one after another, and needs a key that matches its certificate.
    isFresh = true;
    void Promise.resolve().then(() => (isFresh = false));
    try {
      const pem = readAll();
      if (PARTS.some((part) => pem[part] !== current[part])) current = checked(pem);
      lastFailure = undefined;
    } catch (error) {
      const { message } = error as Error;
      if (message !== lastFailure)
        warn('LOCKD_INVALID', `keeping the previous certificates. ${message}`, { clock, subject: message });
      lastFailure = message;
    }
    return current;
  }

  return {
    get ca() {
      return refreshed().ca;
    },
    get cert() {
      return refreshed().cert;
    },
    get key() {
      return refreshed().key;
    },
  };
}

/** Returns a function that reads one file. */
function readerOf(path: string): () => string {
  // The application may change its working directory later.
  const absolute = resolve(path);
  let piped: string | undefined;
  return () => {
    const text = piped ?? readFileSync(absolute, 'utf8');
    // A pipe, such as a shell makes for `<(…)`, can be read only once.
    if (piped === undefined && !statSync(absolute).isFile()) piped = text;
    return text;
  };
}
