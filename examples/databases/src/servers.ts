import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';

/** A database server program that is installed on this machine. */
export interface ServerProgram {
  readonly name: 'PostgreSQL' | 'MariaDB' | 'MySQL';
  readonly path: string;
}

export interface DatabaseServer {
  /** The server's Unix socket: a folder for PostgreSQL drivers (`host`), or a file for MySQL drivers (`socketPath`). */
  readonly socket: string;
  /** Stops the server and removes its data. */
  stop(): Promise<void>;
}

/** The servers that are installed. Debian does not put PostgreSQL's programs on the PATH. */
export function installedServers(): readonly ServerProgram[] {
  const versions = '/usr/lib/postgresql';
  const folders = [
    ...(process.env['PATH'] ?? '').split(delimiter),
    '/usr/sbin',
    ...(existsSync(versions) ? readdirSync(versions).map((version) => join(versions, version, 'bin')) : []),
  ];
  const programs = [
    ['PostgreSQL', 'postgres'],
    ['MariaDB', 'mariadbd'],
    ['MySQL', 'mysqld'],
  ] as const;
  return programs.flatMap(([name, file]) => {
    const folder = folders.find(
      (candidate) =>
        existsSync(join(candidate, file)) &&
        // MariaDB also installs a `mysqld`.
        (name !== 'MySQL' || !existsSync(join(candidate, 'mariadbd'))),
    );
    return folder === undefined ? [] : [{ name, path: join(folder, file) }];
  });
}

/** Starts a server with an empty database of its own. It listens on no port, and anybody who can open its socket is its administrator. */
export async function startServer({ name, path }: ServerProgram): Promise<DatabaseServer> {
  const folder = mkdtempSync(join(tmpdir(), 'lockd-sql-'));
  // Database servers refuse to run as root.
  const nobody = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : {};
  if (nobody.uid !== undefined) chownSync(folder, nobody.uid, nobody.gid);
  const options = { ...nobody, cwd: folder, env: { ...process.env, LC_ALL: 'C' } };
  const data = join(folder, 'data');
  const prepare = (program: string, args: readonly string[]): void => {
    const { status, stderr, error } = spawnSync(program, args, { ...options, encoding: 'utf8', timeout: 60_000 });
    if (status !== 0) throw new Error(`${program} failed: ${error?.message ?? stderr}`);
  };

  let socket = folder;
  let args: readonly string[];
  if (name === 'PostgreSQL') {
    prepare(join(path, '../initdb'), [
      '-D',
      data,
      '-U',
      'postgres',
      '-A',
      'trust',
      '-E',
      'UTF8',
      '--locale=C',
      '--no-sync',
    ]);
    args = ['-D', data, '-k', folder, '-F', '-c', 'listen_addresses=', '-c', 'deadlock_timeout=50ms'];
  } else {
    socket = join(folder, 'socket');
    const place = ['--no-defaults', `--datadir=${data}`];
    // With --skip-grant-tables, MariaDB starts from an empty directory.
    if (name === 'MySQL') prepare(path, [...place, '--initialize-insecure']);
    else prepare('mkdir', [data]);
    args = [
      ...place,
      '--skip-grant-tables',
      '--skip-networking',
      `--socket=${socket}`,
      `--pid-file=${join(folder, 'pid')}`,
    ];
  }

  const server = spawn(path, args, { ...options, stdio: ['ignore', 'ignore', 'pipe'] });
  const kill = (): boolean => server.kill('SIGKILL');
  process.once('exit', kill);
  const stop = async (): Promise<void> => {
    process.off('exit', kill);
    if (server.exitCode === null && server.signalCode === null) {
      // SIGQUIT stops all of PostgreSQL's processes at once. A clean shutdown is unnecessary, because the data is
      // deleted.
      server.kill(name === 'PostgreSQL' ? 'SIGQUIT' : 'SIGKILL');
      await once(server, 'exit');
    }
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    await ready(server);
  } catch (error) {
    await stop();
    throw error;
  }
  return { socket, stop };
}

/** Resolves when the server logs that it is ready. Keeps reading standard error until the server exits. */
function ready(server: ChildProcess): Promise<void> {
  return new Promise((resolve, reject) => {
    let log = '';
    const timer = setTimeout(() => reject(new Error(`the server is not ready after a minute:\n${log}`)), 60_000);
    server.stderr?.setEncoding('utf8').on('data', (text: string) => {
      log = (log + text).slice(-4000);
      if (!/ready (to accept|for) connections/.test(log)) return;
      clearTimeout(timer);
      resolve();
    });
    server.once('error', reject);
    server.once('exit', (code) => {
      clearTimeout(timer);
      reject(new Error(`the server ended with ${code}:\n${log}`));
    });
  });
}
