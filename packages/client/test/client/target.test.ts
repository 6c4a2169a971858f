import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@lockd/client';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { targetOf } from '../../src/client/target.ts';

afterEach(() => vi.unstubAllEnvs());

describe('the target of `connect`', () => {
  test("connect() reads its endpoints, cluster ID and credentials from the CLI's environment variables if no endpoints are given", () => {
    vi.stubEnv('LOCKD_ENDPOINTS', 'a:1, b');
    vi.stubEnv('LOCKD_CLUSTER_ID', '"red"\n');
    vi.stubEnv('LOCKD_CREDENTIALS', 'secret');
    const { endpoints, clusterId, credentials } = targetOf({});
    expect([endpoints, clusterId, credentials()]).toEqual([['ws://a:1', 'ws://b:7101'], 'red', 'secret']);
    // Options override environment variables.
    expect(targetOf({ clusterId: 'blue', credentials: 'own' })).toMatchObject({ clusterId: 'blue' });
    expect(targetOf({ credentials: 'own' }).credentials()).toBe('own');
    // With explicit endpoints, all variables are ignored, because they may describe another cluster.
    const other = targetOf({ endpoints: 'c' });
    expect([other.endpoints, other.clusterId, other.credentials()]).toEqual([['ws://c:7101'], undefined, null]);
  });

  test('connect() reads its credentials and CA from the files that environment variables name', () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockd-target-'));
    const file = join(directory, 'file');
    writeFileSync(file, 'from a file\n');
    vi.stubEnv('LOCKD_ENDPOINTS', 'a');
    vi.stubEnv('LOCKD_CREDENTIALS', '');
    vi.stubEnv('LOCKD_CREDENTIALS_FILE', file);
    vi.stubEnv('LOCKD_TLS_CA', file);
    const target = targetOf({});
    expect([target.endpoints, target.credentials()]).toEqual([['wss://a:7101'], 'from a file']);
    vi.stubEnv('LOCKD_TLS_CA', join(directory, 'none'));
    expect(() => targetOf({})).toThrow(/LOCKD_TLS_CA .*ENOENT/);
    rmSync(directory, { recursive: true });
  });

  test('connect() reads its settings from the LOCKD_CONFIG file, and environment variables override them', () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockd-target-'));
    const file = join(directory, 'lockd.json');
    writeFileSync(file, '{ "endpoints": ["a", "b:1"], "Credentials": "in the file", "name": "n1", } // of a node, too');
    vi.stubEnv('LOCKD_CONFIG', file);
    expect(targetOf({}).endpoints).toEqual(['ws://a:7101', 'ws://b:1']);
    expect(targetOf({}).credentials()).toBe('in the file');
    vi.stubEnv('LOCKD_ENDPOINTS', 'c');
    vi.stubEnv('LOCKD_CREDENTIALS', 'in a variable');
    expect(targetOf({}).endpoints).toEqual(['ws://c:7101']);
    expect(targetOf({}).credentials()).toBe('in a variable');
    writeFileSync(file, '{ "credentials": SECRET }');
    expect(() => targetOf({})).toThrow(/^LOCKD_CONFIG .*: not JSON at line 1, column 18(?!.*SECRET)/);
    rmSync(directory, { recursive: true });
  });

  test.each([
    ['LOCKD_CONFIG', '{"client-token": "SECRET"}'],
    ['LOCKD_TLS_KEY', '-----BEGIN PRIVATE KEY-----\nSECRET\n-----END PRIVATE KEY-----\n'],
    ['LOCKD_CREDENTIALS_FILE', 'SECRET0123456789abcdef'],
  ])(
    'connect() fails if the setting %s contains a secret instead of a path, and the error omits the secret',
    (variable, text) => {
      vi.stubEnv('LOCKD_ENDPOINTS', 'a');
      vi.stubEnv(variable, text);
      expect(() => targetOf({})).toThrow(/there is no such file.*give the path/);
      expect(() => targetOf({})).not.toThrow(/SECRET/);
    },
  );

  test('connect() uses the password in an endpoint as credentials, unless `credentials` is set', () => {
    expect(targetOf({ endpoints: 'ws://:secret@a' }).credentials()).toBe('secret');
    expect(targetOf({ endpoints: 'ws://:secret@a', credentials: 'other' }).credentials()).toBe('other');
    expect(() => targetOf({ endpoints: 'a', credentials: 1234 as never })).toThrow(/`credentials` must be a string/);
  });

  test.each([[['a;b']], [['a', 'a;b']]])('connect() fails for the invalid endpoint in %j', (endpoints) => {
    expect(() => targetOf({ endpoints })).toThrow(/`endpoints`: "a;b": a host name cannot contain ";"/);
  });

  test('connect() accepts the endpoints as a string or an array instead of an options object', async () => {
    for (const endpoints of ['a;b', ['a;b']]) await expect(connect(endpoints)).rejects.toThrow(/cannot contain ";"/);
    await expect(connect({ endpoints: 'a;b' })).rejects.toThrow(/cannot contain ";"/);
    for (const call of [() => connect(), () => connect(null as never)])
      await expect(call()).rejects.toThrow(/connect needs `endpoints`.*LOCKD_ENDPOINTS/);
  });

  test('connect() passes the endpoints to a custom transport without parsing them', () => {
    const transport = { open: () => ({ send() {}, close() {} }) };
    expect(targetOf({ endpoints: ['node 1'], transport }).endpoints).toEqual(['node 1']);
  });
});
