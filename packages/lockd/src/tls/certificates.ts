import { type X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { fileFailure } from '@lockd/client/protocol';
import { ConfigurationError, type TlsFiles } from '../config/config.ts';
import type { MetricsRegistry } from '../metrics/registry.ts';
import { type Clock, isoTime, wallMsOf } from '../support/clock.ts';
import type { Logger } from '../support/log.ts';
import { certificatesIn, type PemParts, pemProblem, readPem } from './pem-files.ts';

/** Contents of the PEM files, as Node's TLS takes them. */
export interface Pem {
  readonly cert: Buffer;
  readonly key: Buffer;
  /** Authorities whose certificates are trusted. Undefined means the system's well-known authorities. */
  readonly ca: Buffer | undefined;
}

/** When a certificate is valid, in milliseconds since 1970. */
interface Validity {
  readonly file: string;
  readonly beginsMs: number;
  readonly endsMs: number;
}

/** More certificates than any authority needs to sign for a node. */
const CHAIN_MAX = 10;
const LOOK_EVERY_MS = 60_000;
/** The log warns this long before a certificate ends, but not before its last quarter. Short-lived ones are usually renewed before that. */
const NOTICE_MS = 14 * 24 * 60 * 60 * 1000;
const NOTICE_SHARE = 1 / 4;

/** Certificate of one port. Its files can be replaced while the node runs, as is usual if certificates last only a few weeks. */
export class Certificates {
  readonly #files: TlsFiles;
  readonly #flags: string;
  #current: Pem;
  /** Files that hold certificates which cannot be read, and are left out. */
  #unreadable: readonly string[] = [];
  /** Of the certificates that this port needs, the one that ends first. */
  #first: Validity;

  /** `flags` is the beginning of the options that gave the files, such as `--client-tls`. Throws a {@link ConfigurationError} if the files cannot be used. */
  constructor(files: TlsFiles, flags: string) {
    this.#files = files;
    this.#flags = flags;
    this.#current = this.#read();
    this.#first = this.#firstToEnd();
  }

  get current(): Pem {
    return this.#current;
  }

  /** End of the certificate, or of its authority if that comes first. Milliseconds since 1970. */
  get endsMs(): number {
    return this.#first.endsMs;
  }

  #firstToEnd(): Validity {
    return neededCertificates(this.#files, this.#current).reduce((one, other) =>
      other.endsMs < one.endsMs ? other : one,
    );
  }

  /** Returns what is wrong with the certificate at that time of the wall clock and what to do, or undefined if nothing is wrong. */
  problem(wallMs: number): string | undefined {
    const { file, beginsMs, endsMs } = this.#first;
    if (wallMs < beginsMs)
      return `its certificate ${file} begins at ${isoTime(beginsMs)}, and its clock says ${isoTime(wallMs)}: set the clock`;
    if (wallMs < endsMs) return undefined;
    return `its certificate ${file} has expired (${isoTime(endsMs)}): replace the file, no restart is needed`;
  }

  /**
   * Reads the files once a minute and calls `onChange` if they have changed. If they do not match, perhaps because only one is replaced so far, it keeps the
   * old ones until the next look. Logs a certificate that is about to end. Returns a function that stops the looks.
   */
  keepFresh(clock: Clock, log: Logger, onChange: (pem: Pem) => void): () => void {
    let lastProblem: string | undefined;
    let announcedMs: number | undefined;
    const announceUnreadable = (): void => {
      for (const file of this.#unreadable)
        log.warn('leaves out a certificate that is damaged or cut off: put the whole one into the file', { file });
    };
    const announceEnd = (): void => {
      const { file, beginsMs, endsMs } = this.#first;
      const noticeMs = Math.min(NOTICE_MS, (endsMs - beginsMs) * NOTICE_SHARE);
      if (endsMs === announcedMs || endsMs - clock.wallMs() > noticeMs) return;
      announcedMs = endsMs;
      log.warn('a certificate has to be replaced', { file, ends: isoTime(endsMs) });
    };
    const look = (): void => {
      cancel = clock.after(LOOK_EVERY_MS, look);
      try {
        const read = this.#read();
        lastProblem = undefined;
        if (isSame(read, this.#current)) {
          announceEnd();
          return;
        }
        this.#current = read;
        this.#first = this.#firstToEnd();
        log.info('uses the new certificate', { file: this.#files.cert });
        announceUnreadable();
        onChange(read);
      } catch (error) {
        const problem = error instanceof Error ? error.message : String(error);
        if (problem !== lastProblem) log.error('goes on with the old certificate', { reason: problem });
        lastProblem = problem;
      }
    };
    announceUnreadable();
    announceEnd();
    let cancel = clock.after(LOOK_EVERY_MS, look);
    return () => cancel();
  }

  #read(): Pem {
    const { cert, key, ca } = this.#files;
    const unreadable: string[] = [];
    const pem = {
      cert: this.#file('cert', cert, unreadable),
      key: this.#file('key', key, unreadable),
      ca: ca === undefined ? undefined : this.#file('ca', ca, unreadable),
    };
    const problem = pemProblem(this.#files, pem);
    if (problem !== undefined) throw new ConfigurationError(`${this.#flags}-${problem.part}: ${problem.text}`);
    this.#unreadable = unreadable;
    return pem;
  }

  /** Adds the path to `unreadable` if the file holds certificates that cannot be read. */
  #file(part: keyof Pem, path: string, unreadable: string[]): Buffer {
    try {
      const content = readPem(readFileSync(path));
      if (content.unreadable > 0) unreadable.push(path);
      return Buffer.from(content.pem);
    } catch (error) {
      throw new ConfigurationError(`${this.#flags}-${part}: ${fileFailure(path, error)}`);
    }
  }
}

/** Declares the expiry time of each port that uses TLS. */
export function declareCertificateMetrics(
  metrics: MetricsRegistry,
  client: Certificates | undefined,
  peer: Certificates | undefined,
): void {
  if (client !== undefined)
    metrics.gauge(
      'lockd_client_certificate_expiry_timestamp_seconds',
      "Unix time at which the client port's certificate or its CA expires, whichever is earlier.",
      () => client.endsMs / 1000,
    );
  if (peer !== undefined)
    metrics.gauge(
      'lockd_peer_certificate_expiry_timestamp_seconds',
      "Unix time at which the peer port's certificate or its CA expires, whichever is earlier.",
      () => peer.endsMs / 1000,
    );
}

function isSame(one: Pem, other: Pem): boolean {
  return (
    one.cert.equals(other.cert) &&
    one.key.equals(other.key) &&
    (one.ca === other.ca || (one.ca !== undefined && other.ca !== undefined && one.ca.equals(other.ca)))
  );
}

/**
 * Returns the certificates without which a port does not work: its own, the trusted authority that has signed it, and the last authority that others may
 * be signed by. Nobody is let in once an authority has expired, and `openssl req -x509` makes one for 30 days.
 */
function neededCertificates(files: TlsFiles, pem: PemParts<Buffer>): Validity[] {
  const [own, ...between] = certificatesIn(pem.cert);
  const trusted = certificatesIn(pem.ca);
  const needed = own === undefined ? [] : [validityOf(own, files.cert)];
  const signer = own === undefined ? undefined : authorityOf(own, between, trusted);
  for (const authority of new Set([signer, lastOf(trusted)]))
    if (authority !== undefined) needed.push(validityOf(authority, files.ca ?? files.cert));
  return needed;
}

/** Follows the signatures from `certificate` to an authority that is trusted. */
function authorityOf(
  certificate: X509Certificate,
  between: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
): X509Certificate | undefined {
  let signed = certificate;
  for (let steps = 0; steps < CHAIN_MAX; steps++) {
    // Authorities with the same name may have different keys.
    const hasSigned = (candidate: X509Certificate): boolean =>
      signed.checkIssued(candidate) && signed.verify(candidate.publicKey);
    // While an authority is renewed, both of its certificates may be there.
    const authority = lastOf(trusted.filter(hasSigned));
    if (authority !== undefined) return authority;
    const next = between.find((candidate) => candidate !== signed && hasSigned(candidate));
    if (next === undefined) return undefined;
    signed = next;
  }
  return undefined;
}

/** Returns the certificate that ends last. */
function lastOf(certificates: readonly X509Certificate[]): X509Certificate | undefined {
  return certificates.toSorted((one, other) => wallMsOf(other.validTo) - wallMsOf(one.validTo))[0];
}

function validityOf({ validFrom, validTo }: X509Certificate, file: string): Validity {
  return { file, beginsMs: wallMsOf(validFrom), endsMs: wallMsOf(validTo) };
}
