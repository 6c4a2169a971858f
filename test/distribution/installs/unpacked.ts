import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../../../scripts/lib/root.ts';
import { run, tool } from '../../../scripts/lib/run.ts';
import { aliasOf, fileNameOf, publicPackages } from '../../../scripts/package/contents.ts';
import { deadLinks } from '../../../scripts/package/pages.ts';

// An application that uses the installed packages. Only running it shows whether an archive lacks a file that is
// spawned and not imported, such as the node's worker thread.
const APPLICATION = `
  import assert from 'node:assert/strict';
  import { createRequire } from 'node:module';
  import { connect, LockdError } from '@lockd/client';
  import { createNode } from 'lockd';
  import * as sdk from 'lockd/client';
  import { redisForLocks } from 'lockd/redis';
  import { testCluster } from 'lockd/testing';
  import '@lockd/raft/node';
  const [dataDir] = process.argv.slice(1);
  const anyPort = { host: '127.0.0.1', port: 0 };
  const initialCluster = new Map([['n1', '127.0.0.1:1']]);
  const node = await createNode({ name: 'n1', dataDir, listenClient: anyPort, listenPeer: anyPort, initialCluster });
  const client = await connect({ transport: node.localTransport() });
  await client.withLock('name', () => {});
  const require = createRequire(dataDir);
  // The adapter takes a client from any copy of the SDK. Tools such as Jest load the CommonJS copy.
  for (const adapt of [redisForLocks, require('./node_modules/lockd/dist/cjs/redis.cjs').redisForLocks]) {
    const redis = adapt(client, { onError: () => {} });
    assert.deepEqual([await redis.set('name', 'value', 'EX', 60, 'NX'), await redis.del('name')], ['OK', 1]);
    await assert.rejects(redis.incr('name'), LockdError);
  }
  await client.close();
  await node.stop();
  const cluster = await testCluster();
  const tested = await cluster.connect();
  await assert.rejects(tested.acquire(''), (error) => error instanceof LockdError && error instanceof sdk.LockdError);
  await cluster.close();
  assert.equal(require('lockd/client').LockdError, sdk.LockdError);
  assert.equal(require('@lockd/client').LockdError, LockdError);
`;

const REDIS_LIBRARIES = `
  import { Redis } from 'ioredis';
  import type { EmbeddedClient } from 'lockd';
  import type { LockClient } from 'lockd/client';
  import { redisForLocks } from 'lockd/redis';
  import Redlock4 from 'redlock4';
  import Redlock5 from 'redlock5';
  import { Mutex } from 'semaphore';
  import { Redlock } from 'sesame';
  import { redisStore } from 'verrou';
  declare const client: LockClient;
  declare const embedded: EmbeddedClient;
  const plain = redisForLocks(client, { also: new Redis() });
  const typed = redisForLocks<Redis>(embedded);
  ${['plain', 'typed', 'redisForLocks(client)']
    .map(
      (redis) =>
        `new Redlock5([${redis}]); new Redlock([${redis}]); new Mutex(${redis}, 'a'); redisStore({ connection: ${redis} });`,
    )
    .join('\n')}
  new Redlock4([plain]); new Redlock4([redisForLocks(client)]);
  export const token: Promise<number | undefined> = typed.tokenOf('a', 'v');
  // @ts-expect-error The types of the libraries are in force.
  new Redlock5([client]);
  // @ts-expect-error So are those of the archive.
  redisForLocks(new Redis());
`;

/**
 * Unpacks the archives of all public packages into an empty folder, checks the links of their pages, and runs an
 * application there. Also type-checks `lockd/redis` with the libraries that it serves. Returns an exit code.
 */
export async function runInstalled(archives: string): Promise<number> {
  const folder = join(root, '.tsbuild', 'installed');
  rmSync(folder, { recursive: true, force: true });
  for (const description of publicPackages) {
    const name = aliasOf(description);
    const target = join(folder, 'node_modules', name);
    mkdirSync(target, { recursive: true });
    const archive = join(archives, fileNameOf(description));
    execFileSync('tar', ['-xzf', archive, '-C', target, '--strip-components=1']);
    const dead = deadLinks(target);
    if (dead.length > 0) {
      process.stderr.write(`${name}: links that lead nowhere:\n${dead.join('\n')}\n`);
      return 1;
    }
  }
  // Without this file, the name `lockd` would refer to the repository's own package.
  writeFileSync(join(folder, 'package.json'), '{ "private": true }');
  const code = await run(process.execPath, ['--input-type=module', '-e', APPLICATION, join(folder, 'data')], {
    cwd: folder,
  });
  return code === 0 ? checkRedisTypes(folder) : code;
}

function checkRedisTypes(folder: string): Promise<number> {
  const typesOf = (path: string) => [join(root, 'packages/lockd/node_modules', path)];
  const compilerOptions = {
    strict: true,
    noEmit: true,
    skipLibCheck: true,
    target: 'ESNext',
    module: 'Preserve',
    types: ['node'],
    paths: {
      ioredis: typesOf('ioredis'),
      redlock4: typesOf('@types/redlock'),
      redlock5: typesOf('redlock-5/dist/index.d.ts'),
      sesame: typesOf('@sesamecare-oss/redlock/build/index.d.ts'),
      semaphore: typesOf('redis-semaphore/lib/index.d.ts'),
      verrou: typesOf('@verrou/core/build/src/drivers/redis.d.ts'),
    },
  };
  const files = ['redis.mts', 'redis.cts'];
  for (const file of files) writeFileSync(join(folder, file), REDIS_LIBRARIES);
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions, files }));
  return tool('tsc', ['--project', folder]);
}
