import { createPrivateKey, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { type AddressInfo, connect as connectTcp, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls, createServer, type TLSSocket } from 'node:tls';
import { connect } from '@lockd/client';
import { until } from '@lockd/testkit';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { accessOf } from '../../src/cli/client/access.ts';
import { clusterStatus } from '../../src/cli/client/cluster-status.ts';
import { Settings } from '../../src/cli/common/settings.ts';
import type { TlsFiles } from '../../src/config/config.ts';
import { Listener } from '../../src/gateway/listener.ts';
import { dialPeer } from '../../src/peers/dial.ts';
import { Certificates } from '../../src/security/certificates.ts';
import { realClock } from '../../src/support/clock.ts';
import { createLogger, type Logger } from '../../src/support/log.ts';
import { askNode } from '../../src/support/node-connection.ts';
import { canSign, pemIn, replaceFiles, TestAuthority } from '../support/certificates.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { TestNodes } from '../support/nodes.ts';

if (!canSign) process.stderr.write('skipped: tests of TLS make their certificates with openssl\n');

let authority: TestAuthority;
let stranger: TestAuthority;
beforeAll(() => {
  authority = new TestAuthority();
  stranger = new TestAuthority();
});
let cluster: TestNodes | undefined;
afterEach(async () => {
  await cluster?.stop();
  cluster = undefined;
});
afterAll(() => {
  authority.remove();
  stranger.remove();
});

function logInto(lines: string[]): Logger {
  return createLogger({ level: 'info', format: 'human', write: (line) => lines.push(line) });
}

describe.skipIf(!canSign)('a cluster with mTLS on both ports', () => {
  test('clients, commands and peers verify a given CA despite NODE_TLS_REJECT_UNAUTHORIZED=0', async () => {
    const files = stranger.sign('node');
    cluster = await TestNodes.start(1, { clientTls: { ...files, ca: undefined }, peerTls: files });
    const { clientUrl, peerAddress } = await cluster.leader();
    vi.stubEnv('NODE_TLS_REJECT_UNAUTHORIZED', '0');
    const ca = readFileSync(authority.ca, 'utf8');
    await expect(connect({ endpoints: [clientUrl], tls: { ca }, connectTimeout: '4s' })).rejects.toThrow('certificate');
    const answer = await askNode(clientUrl, { credentials: undefined, tls: { ca } }, 10_000, realClock);
    expect(answer).toMatchObject({ isReachable: false, reason: expect.stringContaining('certificate') });
    await expect(
      once(dialPeer(peerAddress, { ...pemIn(files), ca: Buffer.from(ca) }) as WebSocket, 'open'),
    ).rejects.toThrow('certificate');
  });

  test('an mTLS cluster serves clients with a certificate, refuses others with a reason, and answers health probes without one', async () => {
    const files = authority.sign('node');
    cluster = await TestNodes.start(3, { clientTls: files, peerTls: files });
    const endpoints = [...cluster.nodes.values()].map((node) => node.clientUrl);
    expect(endpoints).toEqual(endpoints.map(() => expect.stringMatching(/^wss:\/\/127\.0\.0\.1:/)));
    const { ca, ...shown } = pemIn(authority.sign('client'));

    const joined = Buffer.from(readFileSync(stranger.ca, 'utf8') + String(ca));
    const client = await connect({ endpoints, tls: { ca: joined, ...shown } });
    const lock = await client.acquire('invoice:7');
    expect(lock.held).toBe(true);
    await client.close();

    await expect(connect({ endpoints, tls: { ca } })).rejects.toMatchObject({
      code: 'LOCKD_UNAUTHORIZED',
      message: expect.stringContaining('certificate') as string,
    });
    // A client certificate from another CA is refused.
    const { cert, key } = pemIn(stranger.sign('client'));
    await expect(connect({ endpoints, tls: { ca, cert, key } })).rejects.toMatchObject({ code: 'LOCKD_UNAUTHORIZED' });

    const plain = endpoints.map((endpoint) => endpoint.replace('wss', 'ws'));
    await Promise.all([
      expect(connect({ endpoints, connectTimeout: '4s' })).rejects.toMatchObject({
        code: 'LOCKD_NO_QUORUM',
        message: expect.stringContaining('certificate') as string,
      }),
      expect(connect({ endpoints: plain, connectTimeout: '4s' })).rejects.toThrow(/if the server uses TLS/),
    ]);

    const tls = { ca: String(ca), cert: String(shown.cert), key: String(shown.key) };
    await until('the command to reach all nodes from one', async () => {
      const { nodes } = await clusterStatus(endpoints.slice(0, 1), { credentials: undefined, tls }, realClock);
      return nodes.length === 3 && nodes.every((node) => node.reachable);
    });

    const codeOf = (path: string): Promise<number | undefined> =>
      new Promise((resolve, reject) => {
        get(`${endpoints[0]?.replace('wss', 'https')}${path}`, { ca }, (response) => {
          response.resume();
          resolve(response.statusCode);
        }).on('error', reject);
      });
    // The second request resumes the TLS session of the first.
    for (const path of ['/livez', '/livez', '/readyz', '/metrics', '/'])
      expect([path, await codeOf(path)]).toEqual([path, 200]);
  });

  test('an mTLS cluster refuses a peer whose certificate is from another CA, and that peer’s status gives the reason', async () => {
    const lines: string[] = [];
    cluster = await TestNodes.start(3, { peerTls: authority.sign('node') }, { log: logInto(lines) });
    await cluster.stopNode('n3');
    lines.length = 0;
    await cluster.startNode('n3', { peerTls: { ...stranger.sign('n3'), ca: authority.ca } });
    await until('n3 to be told', () =>
      lines.some((line) => /TLS handshake with a peer failed|cannot reach a peer/.test(line)),
    );
    expect(cluster.nodes.get('n3')?.status().leader).toBe(null);
    const n3 = cluster.nodes.get('n3');
    await until('its status to say why', () => /^cannot reach n\d: .*certificate/i.test(n3?.status().reason ?? ''));
    const n1 = cluster.nodes.get('n1');
    await until('the others to have a leader', () => n1?.status().leader ?? undefined);
  });
});

describe.skipIf(!canSign)('a client port that requires certificates', () => {
  const versions = ['TLSv1.2', 'TLSv1.3'] as const;
  const clients = ['none', 'right', "a stranger's"] as const;

  test.each(versions.flatMap((version) => clients.map((client) => [version, client] as const)))(
    'the client port trusts only client certificates from its own CA, also in resumed TLS sessions (%s, client certificate: %s)',
    async (version, client) => {
      const certified: boolean[] = [];
      const listener = await Listener.open({
        address: { host: '127.0.0.1', port: 0 },
        what: 'clients',
        maxPayloadBytes: 1024,
        tls: { pem: new Certificates(authority.sign('node'), '--client-tls').current, isCertificateNeeded: false },
        onSocket: (socket, request) => {
          certified.push(request.isCertified);
          socket.close();
        },
        onRequest: (_request, response) => response.end('ok'),
      });
      const { ca } = pemIn(authority.sign('client'));
      const shown = client === 'none' ? {} : pemIn((client === 'right' ? authority : stranger).sign('client'));
      const tls = { ...shown, ca, minVersion: version, maxVersion: version };
      const isResumed: boolean[] = [];
      const url = `wss://127.0.0.1:${listener.address.port}`;
      const open = async (session?: Buffer): Promise<void> => {
        const socket = new WebSocket(url, { ...tls, ...(session === undefined ? {} : { session }) });
        socket.on('upgrade', (response) => isResumed.push((response.socket as TLSSocket).isSessionReused()));
        await new Promise((resolve, reject) => socket.on('close', resolve).on('error', reject));
      };
      try {
        await open();
        // Like a browser, fetches the page first, and resumes that TLS session for the WebSocket.
        await open(await ticketOf({ ...tls, ...listener.address }));
        expect(isResumed).toEqual([false, true]);
        expect(certified).toEqual([client === 'right', client === 'right']);
      } finally {
        await listener.close();
      }
    },
  );
});

/** Requests a page, and resolves to the TLS session ticket. */
function ticketOf(options: ConnectionOptions): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const socket = connectTls(options, () => socket.write('GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n'));
    let ticket: Buffer | undefined;
    socket.on('session', (session: Buffer) => {
      ticket = session;
    });
    socket.on('data', () => {
      if (ticket === undefined) reject(new Error('no ticket came before the answer'));
      else resolve(ticket);
      socket.destroy();
    });
    socket.on('error', reject);
  });
}

describe.skipIf(!canSign)('connections that start no TLS handshake', () => {
  const listen = (requestTimeoutMs: number): Promise<Listener> =>
    Listener.open({
      address: { host: '127.0.0.1', port: 0 },
      what: 'clients',
      maxPayloadBytes: 1024,
      requestTimeoutMs,
      tls: { pem: new Certificates(authority.sign('node'), '--client-tls').current, isCertificateNeeded: false },
      onSocket: () => {},
      onRequest: (_request, response) => response.end(),
    });
  const dial = async ({ address }: Listener): Promise<Socket> => {
    const socket = connectTcp(address)
      .on('error', () => {})
      .resume();
    await new Promise((resolve) => socket.once('connect', resolve));
    return socket;
  };

  test('a TLS port closes a connection that starts no handshake after a timeout', async () => {
    const listener = await listen(100);
    const socket = await dial(listener);
    await until('the connection to end', () => socket.closed);
    await listener.close();
  });

  test('a connection that starts no TLS handshake does not keep a node from stopping', async () => {
    const listener = await listen(3_600_000);
    const socket = await dial(listener);
    await listener.close();
    await until('the connection to end', () => socket.closed);
  });
});

describe.skipIf(!canSign)('a TLS port at its connection limit', () => {
  test('a TLS port at its connection limit still answers probes, and accepts clients again when a connection closes', async () => {
    const files = authority.sign('node');
    const listener = await Listener.open({
      address: { host: '127.0.0.1', port: 0 },
      what: 'clients',
      maxPayloadBytes: 1024,
      maxConnections: 1,
      maxOverflow: 1,
      tls: { pem: new Certificates(files, '--client-tls').current, isCertificateNeeded: false },
      onSocket: () => {},
      onRequest: (_request, response) => response.end(),
    });
    const { ca } = pemIn(files);
    const headers = { connection: 'keep-alive' };
    const isOverflow = (): Promise<boolean> =>
      new Promise((resolve, reject) => {
        get({ ...listener.address, ca, headers, agent: false }, (response) => {
          response.resume().on('end', () => resolve(response.headers.connection === 'close'));
        }).on('error', reject);
      });
    try {
      const client = connectTls({ ...listener.address, ca });
      await new Promise((resolve, reject) => client.once('secureConnect', resolve).once('error', reject));
      expect([await isOverflow(), await isOverflow()]).toEqual([true, true]);
      client.destroy();
      await until('its place to be free', async () => !(await isOverflow()));
    } finally {
      await listener.close();
    }
  });
});

test.skipIf(!canSign)('a node explains the mismatch if it dials a peer and only one of the two uses TLS', async () => {
  const pem = new Certificates(authority.sign('n1'), '--peer-tls').current;
  for (const [own, others, message] of [
    [pem, undefined, /^that node does not use TLS for peers/],
    [undefined, pem, /^socket hang up \(.*If it uses TLS/],
  ] as const) {
    const listener = await Listener.open({
      ...{ address: { host: '127.0.0.1', port: 0 }, what: 'peers', maxPayloadBytes: 1024 },
      ...(others === undefined ? {} : { tls: { pem: others, isCertificateNeeded: true } }),
      onSocket: () => {},
      onRequest: (_request, response) => response.end(),
    });
    const socket = dialPeer(`127.0.0.1:${listener.address.port}`, own) as WebSocket;
    const [error] = (await once(socket, 'error')) as [Error];
    expect(error.message).toMatch(message);
    await listener.close();
  }
});

/** Returns the path of the certificate file that the first expiry warning would name. */
function firstToExpire(files: TlsFiles): string | undefined {
  const certificates = new Certificates(files, '--peer-tls');
  return /certificate (\S+) has expired/.exec(certificates.problem(certificates.expiresMs) ?? '')?.[1];
}

describe.skipIf(!canSign)('a certificate that expires soon or has expired', () => {
  test('a certificate that expires soon is logged once, and is reported as a problem once it has expired', () => {
    const lines: string[] = [];
    const clock = new FakeClock();
    const certificates = new Certificates(authority.sign('n1'), '--peer-tls');
    const { expiresMs } = certificates;
    // The certificate is valid for two days in total.
    let leftMs = 24 * 3_600_000;
    clock.wallMs = () => expiresMs - leftMs;
    const end = certificates.keepFresh(clock, logInto(lines), () => {});
    clock.advance(600_000);
    expect(lines).toEqual([]);
    leftMs = 1;
    clock.advance(600_000);
    end();
    expect(lines).toEqual([expect.stringMatching(/a certificate expires soon or has expired: replace it.*n1/)]);
    expect(certificates.problem(expiresMs - 1)).toBeUndefined();
    expect(certificates.problem(expiresMs - 30 * 24 * 3_600_000)).toMatch(
      /n1.*\.pem is not valid before .*: correct the clock/,
    );
    expect(certificates.problem(expiresMs)).toMatch(/n1.*\.pem has expired .*replace the file/);
  });

  test('the certificate expiry warning names the CA file if the issuing CA expires first, and otherwise the node’s certificate', () => {
    const short = new TestAuthority(1);
    try {
      const files = short.sign('n1');
      expect(firstToExpire(files)).toBe(files.ca);
      // Trusting a newer CA does not help, because peers reject this certificate once its own CA has expired.
      writeFileSync(files.ca, Buffer.concat([readFileSync(files.ca), readFileSync(authority.ca)]));
      expect(firstToExpire(files)).toBe(files.ca);
      const { cert, key } = authority.sign('n1');
      expect(firstToExpire({ cert, key, ca: files.ca })).toBe(cert);
    } finally {
      short.remove();
    }
  });
});

describe.skipIf(!canSign)('TLS files', () => {
  test('a node reloads changed TLS files for new connections, unless the certificate and the key do not match', async () => {
    const files = authority.sign('n1');
    const [first, second] = [authority.sign('first'), authority.sign('second')];
    replaceFiles(files, first);
    const lines: string[] = [];
    const clock = new FakeClock();
    const certificates = new Certificates(files, '--client-tls');
    const listener = await Listener.open({
      address: { host: '127.0.0.1', port: 0 },
      what: 'clients',
      maxPayloadBytes: 1024,
      tls: { pem: certificates.current, isCertificateNeeded: false },
      onSocket: () => {},
      onRequest: (_request, response) => response.end(),
    });
    const shown = async (): Promise<string> => {
      const { ca, cert, key } = certificates.current;
      const socket = connectTls({ ...listener.address, ca, cert, key });
      await new Promise((resolve, reject) => socket.once('secureConnect', resolve).once('error', reject));
      const { subject } = socket.getPeerCertificate();
      socket.destroy();
      return String(subject.CN);
    };
    try {
      const end = certificates.keepFresh(clock, logInto(lines), (pem) => listener.renew(pem));
      clock.advance(60_000);
      expect([await shown(), lines]).toEqual(['first', []]);

      replaceFiles(files, { ...second, key: first.key });
      clock.advance(180_000);
      expect([await shown(), lines]).toEqual([
        'first',
        [expect.stringContaining('cannot reload the certificate; keeping the previous one')],
      ]);

      replaceFiles(files, second);
      clock.advance(60_000);
      expect(await shown()).toBe('second');

      end();
      replaceFiles(files, first);
      clock.advance(600_000);
      expect(await shown()).toBe('second');
    } finally {
      await listener.close();
    }
  });

  test('a node stops trusting a CA that is removed from its CA file, and no longer reports that CA’s expiry', () => {
    const old = new TestAuthority(1);
    onTestFinished(() => old.remove());
    const files = authority.sign('n1');
    const ca = `${files.cert}.ca`;
    copyFileSync(old.ca, ca);
    const clock = new FakeClock();
    const certificates = new Certificates({ ...files, ca }, '--client-tls');
    const oldExpiryMs = certificates.expiresMs;
    const trusted: unknown[] = [];
    const end = certificates.keepFresh(clock, logInto([]), (pem) => trusted.push(pem.ca));
    copyFileSync(files.ca, ca);
    clock.advance(60_000);
    end();
    expect(trusted).toEqual([readFileSync(files.ca)]);
    expect(certificates.problem(oldExpiryMs)).toBeUndefined();
  });

  test('a node keeps the previous CA while the CA file is briefly empty during a write', () => {
    const files = authority.sign('n1');
    const ca = `${files.cert}.ca`;
    copyFileSync(files.ca, ca);
    const lines: string[] = [];
    const clock = new FakeClock();
    const certificates = new Certificates({ ...files, ca }, '--client-tls');
    const end = certificates.keepFresh(clock, logInto(lines), () => lines.push('changed'));
    writeFileSync(ca, '');
    clock.advance(60_000);
    end();
    expect(lines).toEqual([
      expect.stringMatching(
        /cannot reload the certificate; keeping the previous one.*\.ca contains no complete PEM certificate/,
      ),
    ]);
    expect(certificates.current.ca).toEqual(readFileSync(files.ca));
  });

  test('a node refuses to start with TLS files that are missing or invalid, or whose key does not match the certificate', () => {
    const files = authority.sign('n1');
    const other = authority.sign('n2');
    const at = (name: string, content: string | Buffer): string => {
      writeFileSync(`${files.cert}.${name}`, content);
      return `${files.cert}.${name}`;
    };
    const [certificate, key, root] = [files.cert, files.key, files.ca].map((file) => readFileSync(file));
    const bundle = at('bundle', Buffer.concat([key, certificate, root] as Buffer[]));
    const cases: readonly (readonly [wrong: Partial<TlsFiles>, message: RegExp])[] = [
      [{ cert: '/nowhere/n1.pem' }, /^--client-tls-cert: .*\/nowhere\/n1\.pem/],
      [{ key: '/nowhere/n1.key' }, /^--client-tls-key: .*\/nowhere\/n1\.key/],
      [{ cert: at('text', 'no certificate\n') }, /^--client-tls-cert: .*\.text contains no complete PEM certificate/],
      [{ cert: at('cut', certificate?.subarray(0, 200) ?? '') }, /\.cut contains no complete PEM certificate/],
      [
        { cert: at('der', new X509Certificate(certificate as Buffer).raw) },
        /\.der contains no complete PEM certificate/,
      ],
      [{ ca: files.key }, /^--client-tls-ca: .*\.key contains no complete PEM certificate/],
      [{ key: files.cert }, /^--client-tls-key: .*\.pem contains no PEM private key/],
      [{ key: other.key }, /^--client-tls-key: .*n2.*\.key is not the key of the first certificate in .*n1.*\.pem/],
      [{ cert: at('order', Buffer.concat([root, certificate] as Buffer[])) }, /first certificate in .*\.order/],
      [
        {
          key: at(
            'locked',
            createPrivateKey(key as Buffer).export({
              ...{ type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'secret' },
            }),
          ),
        },
        /\.locked is protected by a password/,
      ],
    ];
    for (const [wrong, message] of cases)
      expect(() => new Certificates({ ...files, ...wrong }, '--client-tls')).toThrow(message);
    expect(() => new Certificates({ cert: bundle, key: bundle, ca: bundle }, '--client-tls')).not.toThrow();
  });

  test('a node trusts every certificate of a CA file, or refuses the file', async () => {
    const [files, strange] = [authority.sign('n1'), stranger.sign('n2')];
    const { cert, key, ca } = pemIn(files);
    const [first, second] = [readFileSync(strange.ca, 'utf8'), String(ca)];
    const path = `${files.cert}.bundle`;
    const isTrusted = async (bundle: string | Buffer): Promise<boolean> => {
      writeFileSync(path, bundle);
      const trusted = new Certificates({ ...files, ca: path }, '--client-tls').current;
      const server = createServer(trusted, (socket) => socket.end()).listen(0, '127.0.0.1');
      await once(server, 'listening');
      const socket = connectTls({ ...(server.address() as AddressInfo), ca: trusted.ca, cert, key });
      const isSecure = await new Promise<boolean>((resolve) =>
        socket.once('secureConnect', () => resolve(true)).once('error', () => resolve(false)),
      );
      socket.destroy();
      server.close();
      return isSecure;
    };
    expect(await isTrusted(first)).toBe(false);
    for (const bundle of [
      first + second,
      `\uFEFF${first}\uFEFF${second}`.replaceAll('\n', '\r\n'),
      `# One\n${first}\n# Two\n${second.trimEnd()}`,
    ])
      expect([await isTrusted(bundle), bundle]).toEqual([true, bundle]);
    for (const bundle of [
      first + second.slice(0, 200),
      first + second.replace(/^/gm, '    '),
      first.trimEnd() + second,
      `${first.slice(0, 200)}\n${second}`,
      first.replace(/\n.{9}/, '\n????') + second,
      (first + second).replace(/^/gm, '    '),
      (first + second).replaceAll('\n', '\n\n'),
      `"${(first + second).replaceAll('\n', '\\n')}"`,
      Buffer.from(`\uFEFF${first}${second}`, 'utf16le'),
    ])
      await expect(isTrusted(bundle)).rejects.toThrow(/^--client-tls-ca: .*\.bundle contains .*save it as UTF-8/);
  });

  test.each(['ca', 'cert', 'key'] as const)('connect() names `tls.%s` if it has \\n for line breaks', async (part) => {
    const pem = pemIn(authority.sign('n1'));
    const server = createServer(pem, (socket) => socket.end()).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const endpoints = `wss://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const tls = { ...pem, [part]: String(pem[part]).replaceAll('\n', '\\n') };
    await expect(connect({ endpoints, tls, connectTimeout: '2s' })).rejects.toThrow(
      new RegExp(`\`tls.${part}\` .*real line breaks`),
    );
    server.close();
  });

  test('CLI commands reject a --tls-ca without a certificate, and a --tls-key that does not match', () => {
    const { cert, key, ca } = authority.sign('admin');
    const accessFor = (flags: Readonly<Record<string, string>>) => (): unknown => accessOf(new Settings(flags, {}));
    expect(accessFor({ 'tls-ca': ca, 'tls-cert': cert, 'tls-key': key })).not.toThrow();
    expect(accessFor({ 'tls-ca': key })).toThrow(/^--tls-ca: .*contains no complete PEM certificate/);
    expect(accessFor({ 'tls-cert': cert, 'tls-key': authority.sign('n2').key })).toThrow(
      /^--tls-key: .*is not the key/,
    );
  });
});
