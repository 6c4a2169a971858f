import { mkdirSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { reservePorts } from '@lockd/testkit';
import { programVersion } from '../measure/machine.ts';
import { startChild, tailOf, waitUntil } from '../processes/children.ts';
import type { Scratch } from '../processes/scratch.ts';
import type { LockSystem, RunningSystem, ServerProcess } from './system.ts';

const SYNCED = ['--appendonly', 'yes', '--appendfsync', 'always', '--save', ''];
const VOLATILE = ['--appendonly', 'no', '--save', ''];

function unavailable(): string | undefined {
  return programVersion('redis-server', ['--version']) === undefined
    ? 'Redis is not installed (Debian: apt-get install redis-server)'
    : undefined;
}

/**
 * One Redis server that syncs its append-only file before it answers. It is not replicated, so its locks are lost with
 * its machine.
 */
export const redisSystem: LockSystem = {
  name: 'Redis',
  description: '1 server, not replicated, appendfsync always; SET NX PX and a comparing release (contended: polling)',
  unavailable,
  start: (scratch) => startRedis(scratch, 'Redis', 'redis', 1, SYNCED),
};

/**
 * Redlock with three independent servers that sync before they answer. It has no fencing tokens, and depends on the
 * clocks.
 */
export const redlockSystem: LockSystem = {
  name: 'Redlock',
  description: '3 independent servers, appendfsync always; SET NX PX on all, held with a majority (contended: polling)',
  unavailable,
  start: (scratch) => startRedis(scratch, 'Redlock', 'redlock', 3, SYNCED),
};

/** One Redis server that keeps its locks only in memory, which is the fastest way to run Redis. */
export const volatileRedisSystem: LockSystem = {
  name: 'Redis',
  description: '1 server, not replicated, no persistence: a restart loses all locks',
  unavailable,
  start: (scratch) => startRedis(scratch, 'Redis', 'redis', 1, VOLATILE),
};

/** One Redis server as it is installed. It saves a snapshot now and then, and syncs no write. */
export const defaultRedisSystem: LockSystem = {
  name: 'Redis',
  description: '1 server with its default settings: not replicated, and no write is synced',
  unavailable,
  start: (scratch) => startRedis(scratch, 'Redis', 'redis', 1, []),
};

async function startRedis(
  scratch: Scratch,
  name: string,
  type: 'redis' | 'redlock',
  servers: number,
  settings: readonly string[],
): Promise<RunningSystem> {
  const directory = scratch.make(type);
  const firstPort = await reservePorts(servers);
  const indices = Array.from({ length: servers }, (_, index) => index);
  const children = indices.map((index) => {
    const home = join(directory, `r${index + 1}`);
    mkdirSync(home);
    return startChild(
      'redis-server',
      ['--bind', '127.0.0.1', '--port', String(firstPort + index), '--dir', home, '--daemonize', 'no', ...settings],
      { logFile: join(home, 'redis.log') },
    );
  });
  const stop = async (): Promise<void> => {
    await Promise.all(children.map((child) => child.stop()));
  };
  try {
    await waitUntil(
      'Redis to listen',
      async () => (await Promise.all(indices.map((index) => listens(firstPort + index)))).every(Boolean),
      10_000,
    );
  } catch (error) {
    await stop();
    throw new Error(`Redis did not start; the end of a log:\n${tailOf(join(directory, 'r1', 'redis.log'))}`, {
      cause: error,
    });
  }
  // Read the program's name from its version output, because Valkey also installs itself as `redis-server`.
  const [, program = 'Redis', version = 'unknown version'] =
    /^(\w+) server v=(\S+)/.exec(programVersion('redis-server', ['--version']) ?? '') ?? [];
  const endpoints = indices.map((index) => `redis://127.0.0.1:${firstPort + index}`);
  return {
    name,
    version: `${program} ${version}`,
    driver: { type, endpoints },
    processes: async () =>
      children.map(
        (child, index): ServerProcess => ({
          name: `r${index + 1}`,
          role: 'server',
          pid: child.pid,
          endpoint: endpoints[index] as string,
        }),
      ),
    stop,
  };
}

function listens(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port });
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', () => resolve(false));
  });
}
