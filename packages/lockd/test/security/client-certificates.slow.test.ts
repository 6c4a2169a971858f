/** Follows "Renew certificates" and "Rotate a CA" in docs/operate/security.md with running clients. */
import { generateKeyPairSync } from 'node:crypto';
import { appendFileSync, copyFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from '@lockd/client';
import { tlsInFiles } from '@lockd/client/node';
import { freePorts, runCli, until } from '@lockd/testkit';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { knownNodesOf } from '../../src/cli/client/admin-client.ts';
import { Settings } from '../../src/cli/common/settings.ts';
import { realClock } from '../../src/support/clock.ts';
import { askNode } from '../../src/support/node-connection.ts';
import { canSign, replaceFiles, TestAuthority } from '../support/certificates.ts';
import { TestNodes } from '../support/nodes.ts';

function newAuthority(): TestAuthority {
  const authority = new TestAuthority();
  onTestFinished(() => authority.remove());
  return authority;
}

describe.skipIf(!canSign)("a client's certificate files (needs openssl)", () => {
  test('after a renewal and a change of CA, every kind of client keeps its lock through a restart of all nodes', async () => {
    const [old, next] = [newAuthority(), newAuthority()];
    const ca = `${old.ca}.trusted`;
    copyFileSync(old.ca, ca);
    const nodeFiles = { ...old.sign('node'), ca };
    const own = { ...old.sign('client'), ca };
    const cluster = await TestNodes.start(3, { clientTls: nodeFiles, peerSecret: 's'.repeat(32) });
    onTestFinished(() => cluster.stop());
    const ports = await freePorts(3);
    const restartNodes = async (): Promise<void> => {
      for (const [index, port] of ports.entries()) {
        await cluster.stopNode(`n${index + 1}`);
        await cluster.startNode(`n${index + 1}`, { listenClient: { host: '127.0.0.1', port } });
      }
      await cluster.leader();
    };
    await restartNodes();

    const endpoints = ports.map((port) => `wss://127.0.0.1:${port}`);
    const flags = { endpoints: endpoints.join(), 'tls-ca': ca, 'tls-cert': own.cert, 'tls-key': own.key };
    const done = `${ca}.done`;
    const command = `fs.writeFileSync(${JSON.stringify(`${ca}.started`)}, ''); setInterval(() => fs.existsSync(${JSON.stringify(done)}) && process.exit(), 50)`;
    const options = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, value]);
    const run = runCli(
      ['run', 'command', ...options, '--session-ttl', '60s', '--', process.execPath, '-e', command],
      {},
      { timeoutMs: 120_000 },
    );
    onTestFinished(async () => {
      writeFileSync(done, '');
      await run;
    });
    await until('the command to start', () => existsSync(`${ca}.started`));
    // `lockd top` keeps these for as long as it runs.
    const known = await knownNodesOf(new Settings(flags, {}));
    for (const [name, value] of Object.entries(flags))
      vi.stubEnv(`LOCKD_${name.replace('-', '_').toUpperCase()}`, value);
    const tls = {
      get ca() {
        return readFileSync(ca);
      },
      get cert() {
        return readFileSync(own.cert);
      },
      get key() {
        return readFileSync(own.key);
      },
    };
    const clients = [await connect({ sessionTtl: '60s' }), await connect({ endpoints, tls, sessionTtl: '60s' })];
    onTestFinished(async () => void (await Promise.all(clients.map((client) => client.close()))));
    const locks = await Promise.all(clients.map((client, index) => client.acquire(`held ${index}`)));
    const expectAllConnect = async (): Promise<void> => {
      for (const client of clients) await client.withLock('probe', () => {});
      for (const [url, access] of known)
        expect(await askNode(url, access, 60_000, realClock)).toMatchObject({ isReachable: true });
      expect(locks.map(({ held }) => held)).toEqual([true, true]);
    };

    replaceFiles(own, old.sign('renewed'));
    await restartNodes();
    await expectAllConnect();
    expect((await clients[0]?.inspect('command'))?.holders).toHaveLength(1);

    appendFileSync(ca, readFileSync(next.ca));
    replaceFiles(nodeFiles, next.sign('node'));
    replaceFiles(own, next.sign('client'));
    copyFileSync(next.ca, ca);
    // The nodes have had no time to reload their files, so clients that reconnect early are refused at first.
    await restartNodes();
    await expectAllConnect();
    writeFileSync(done, '');
    expect(await run).toMatchObject({ code: 0 });
    // Otherwise the lock would stay held until its session expires.
    expect((await clients[0]?.inspect('command'))?.holders).toEqual([]);
  });

  test('a getter of `tls` that throws fails only that connection, and its error is reported', async () => {
    const files = newAuthority().sign('node');
    const cluster = await TestNodes.start(1, { clientTls: files });
    onTestFinished(() => cluster.stop());
    const endpoints = [(await cluster.leader()).clientUrl];
    let failures = 2;
    const tls = {
      ca: readFileSync(files.ca),
      cert: readFileSync(files.cert),
      get key() {
        if (failures-- > 0) throw new Error('the vault is sealed');
        return readFileSync(files.key);
      },
    };
    await (await connect({ endpoints, tls })).close();
    failures = Number.POSITIVE_INFINITY;
    await expect(connect({ endpoints, tls, connectTimeout: '1s' })).rejects.toThrow('the vault is sealed');
  });

  const otherAlgorithm = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' });

  test.for<[string, 'ca' | 'cert' | 'key', (text: string) => string | Buffer | undefined]>([
    ['is missing', 'cert', () => undefined],
    ['is empty', 'key', () => ''],
    ['is empty', 'ca', () => ''],
    ['is cut off', 'cert', (text) => text.slice(0, 200)],
    ['is cut off', 'key', (text) => text.slice(0, 100)],
    ['belongs to another certificate', 'key', () => readFileSync(newAuthority().sign('other').key)],
    ['has another algorithm', 'key', () => otherAlgorithm],
  ])('while a file %s (%s), the last good set is used, with one warning', async ([, part, spoil]) => {
    const warnings: string[] = [];
    vi.spyOn(process, 'emitWarning').mockImplementation((text) => void warnings.push(String(text)));
    const authority = newAuthority();
    const files = authority.sign('client');
    const tls = tlsInFiles(files, { labelOf: (each) => `${each}:`, isStrict: true });
    const nextConnection = () => Promise.resolve().then(() => ({ ...tls }));
    replaceFiles(files, authority.sign('renewed'));
    const good = await nextConnection();
    expect(good.cert).toBe(readFileSync(files.cert, 'utf8'));

    const spoilt = spoil(good[part] as string);
    if (spoilt === undefined) rmSync(files[part]);
    else writeFileSync(files[part], spoilt);
    expect([await nextConnection(), await nextConnection()]).toEqual([good, good]);
    expect(warnings).toEqual([expect.stringContaining(`keeping the previous certificates. ${part}: ${files[part]}`)]);

    writeFileSync(files.ca, good.ca as string);
    replaceFiles(files, authority.sign('repaired'));
    expect((await nextConnection()).cert).toBe(readFileSync(files.cert, 'utf8'));
  });
});
