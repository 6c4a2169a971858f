import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TlsFiles } from '../../src/config/config.ts';

/** The files that `TestAuthority` creates. */
type SignedFiles = TlsFiles & { readonly ca: string };

/** Whether `openssl` is installed. */
export const canSign: boolean = spawnSync('openssl', ['version']).status === 0;

/** By default LibreSSL, the `openssl` of macOS, writes explicit curve parameters, which Node.js rejects. */
const CURVE = ['-pkeyopt', 'ec_paramgen_curve:prime256v1', '-pkeyopt', 'ec_param_enc:named_curve'];
const NEW_KEY = ['-newkey', 'ec', ...CURVE, '-nodes'];

/** A CA in a temporary directory that signs certificates for loopback, using `openssl`. */
export class TestAuthority {
  readonly ca: string;
  readonly #directory = mkdtempSync(join(tmpdir(), 'lockd-tls-'));
  #count = 0;

  /** With a `parent`, this is an intermediate CA. */
  constructor(days = 3, parent?: TestAuthority) {
    this.ca = this.#path('ca.pem');
    this.#openssl(
      'req',
      '-x509',
      ...NEW_KEY,
      '-keyout',
      this.#path('ca.key'),
      '-out',
      this.ca,
      '-subj',
      parent === undefined ? '/CN=test' : '/CN=intermediate',
      '-days',
      `${days}`,
    );
    if (parent === undefined) return;
    const request = this.#path('ca.csr');
    this.#openssl('x509', '-x509toreq', '-in', this.ca, '-signkey', this.#path('ca.key'), '-out', request);
    parent.#issue(request, this.ca, 'basicConstraints=critical,CA:TRUE');
  }

  /** Issues a new certificate on each call. */
  sign(name: string, altNames = 'IP:127.0.0.1,DNS:localhost'): SignedFiles {
    const base = this.#path(`${name}-${this.#count + 1}`);
    const [key, request, cert] = [`${base}.key`, `${base}.csr`, `${base}.pem`];
    this.#openssl('req', ...NEW_KEY, '-keyout', key, '-out', request, '-subj', `/CN=${name}`);
    this.#issue(request, cert, `subjectAltName=${altNames}`);
    return { cert, key, ca: this.ca };
  }

  /** Issues a certificate that expired on 2 January 2020. Only `openssl ca` takes dates in every version. */
  signExpired(name: string): SignedFiles {
    const files = this.sign(name);
    const [config, database, serial] = [this.#path('ca.cnf'), this.#path('index'), this.#path('serial')];
    writeFileSync(config, `[own]\ndatabase=${database}\nserial=${serial}\npolicy=any\n[any]\ncommonName=supplied\n`);
    writeFileSync(database, '');
    writeFileSync(serial, '1000\n');
    const authority = ['-config', config, '-name', 'own', '-cert', this.ca, '-keyfile', this.#path('ca.key')];
    const paths = ['-in', files.cert.replace(/pem$/, 'csr'), '-out', files.cert, '-outdir', this.#directory];
    const dates = ['-startdate', '200101000000Z', '-enddate', '200102000000Z'];
    this.#openssl('ca', '-batch', '-notext', '-md', 'sha256', ...authority, ...paths, ...dates);
    return files;
  }

  #issue(request: string, cert: string, extension: string): void {
    writeFileSync(this.#path('extensions'), `${extension}\n`);
    const authority = ['-CA', this.ca, '-CAkey', this.#path('ca.key'), '-set_serial', String(++this.#count)];
    const extensions = ['-extfile', this.#path('extensions')];
    this.#openssl('x509', '-req', '-in', request, '-out', cert, '-days', '2', ...authority, ...extensions);
  }

  remove(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }

  #openssl(...parameters: readonly string[]): void {
    execFileSync('openssl', parameters, { stdio: 'pipe' });
  }
}

/** Overwrites the certificate and key in `files` with those of `other`. */
export function replaceFiles(files: TlsFiles, other: TlsFiles): void {
  copyFileSync(other.cert, files.cert);
  copyFileSync(other.key, files.key);
}

/** Reads the files into the form that the `tls` option of `connect` takes. */
export function pemIn({ cert, key, ca }: SignedFiles): {
  readonly cert: Buffer;
  readonly key: Buffer;
  readonly ca: Buffer;
} {
  return { cert: readFileSync(cert), key: readFileSync(key), ca: readFileSync(ca) };
}
