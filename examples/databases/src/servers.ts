import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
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

/** Debian does not put PostgreSQL's programs on the PATH. */
function programFolders(): readonly string[] {
  const versions = '/usr/lib/postgresql';
  return [
    ...(process.env['PATH'] ?? '').split(delimiter),
    '/usr/sbin',
    ...(existsSync(versions) ? readdirSync(versions).map((version) => join(versions, version, 'bin')) : []),
  ];
}

export function installedServers(): readonly ServerProgram[] {
  const folders = programFolders();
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

/**
 * Starts a server with an empty database of its own. It listens on no port, and anybody who can open its socket is its
 * administrator. `flags` are added to its command line.
 */
export async function startServer(
  { name, path }: ServerProgram,
  flags: readonly string[] = [],
): Promise<DatabaseServer> {
  const options = inNewFolder();
  const folder = options.cwd;
  const data = join(folder, 'data');

  let socket = folder;
  let args: readonly string[];
  if (name === 'PostgreSQL') {
    prepare(options, join(path, '../initdb'), [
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
    args = postgresqlArguments(folder);
  } else {
    socket = join(folder, 'socket');
    const place = ['--no-defaults', `--datadir=${data}`];
    // With --skip-grant-tables, MariaDB starts from an empty directory.
    if (name === 'MySQL') prepare(options, path, [...place, '--initialize-insecure']);
    else prepare(options, 'mkdir', ['-p', join(data, 'mysql')]);
    args = [
      ...place,
      '--skip-grant-tables',
      '--skip-networking',
      `--socket=${socket}`,
      `--pid-file=${join(folder, 'pid')}`,
    ];
  }
  // SIGQUIT stops all of PostgreSQL's processes at once. A clean shutdown is unnecessary, because the data is deleted.
  const signal = name === 'PostgreSQL' ? 'SIGQUIT' : 'SIGKILL';
  return { socket, stop: await serve(path, [...args, ...flags], options, signal) };
}

function postgresqlArguments(folder: string): readonly string[] {
  return ['-D', join(folder, 'data'), '-k', folder, '-F', '-c', 'listen_addresses=', '-c', 'deadlock_timeout=50ms'];
}

/** Starts a copy of the PostgreSQL server at `primary`, which applies each of its commits `lagMs` late. */
export async function startStandby({ path }: ServerProgram, primary: string, lagMs: number): Promise<DatabaseServer> {
  const options = inNewFolder();
  const source = ['-h', primary, '-U', 'postgres', '--checkpoint=fast'];
  prepare(options, join(realpathSync(path), '../pg_basebackup'), [
    ...source,
    '-D',
    'data',
    '--no-sync',
    '--write-recovery-conf',
  ]);
  const args = [...postgresqlArguments(options.cwd), '-c', `recovery_min_apply_delay=${lagMs}`];
  return { socket: options.cwd, stop: await serve(path, args, options, 'SIGQUIT') };
}

export function installedProxy(file: 'pgbouncer' | 'pgpool'): string | undefined {
  return programFolders()
    .map((folder) => join(folder, file))
    .find(existsSync);
}

/** Starts PgBouncer in transaction mode, in front of the PostgreSQL server at `socket`. */
export async function startPgBouncer(path: string, socket: string): Promise<DatabaseServer> {
  const options = inNewFolder();
  const folder = options.cwd;
  const settings = [
    '[databases]',
    `* = host=${socket}`,
    '[pgbouncer]',
    `unix_socket_dir = ${folder}`,
    'listen_port = 5432',
    'pool_mode = transaction',
    'auth_type = trust',
    'auth_file = users',
    'admin_users = postgres',
  ];
  writeSettings(options, 'settings.ini', `${settings.join('\n')}\n`);
  writeSettings(options, 'users', '"postgres" ""\n"app" ""\n');
  return { socket: folder, stop: await serve(path, ['settings.ini'], options, 'SIGKILL') };
}

/**
 * Starts Pgpool-II in front of two sockets. It has its default routing, unless `settings` change that, but its weights
 * send every read that it may balance to the standby.
 */
export async function startPgpool(
  path: string,
  primary: string,
  standby: string,
  settings: Readonly<Record<string, string | number>> = {},
): Promise<DatabaseServer> {
  const options = inNewFolder();
  const folder = options.cwd;
  // Versions after 4.3 have renamed two of these, and each ignores the names that it does not know.
  const folders = ['socket_dir', 'unix_socket_directories', 'pcp_socket_dir', 'logdir', 'work_dir'];
  const all = {
    ...Object.fromEntries(folders.map((name) => [name, folder])),
    pid_file_name: join(folder, 'pid'),
    listen_addresses: '',
    pcp_listen_addresses: '',
    port: 5432,
    pool_passwd: '',
    sr_check_user: 'postgres',
    backend_clustering_mode: 'streaming_replication',
    backend_hostname0: primary,
    backend_port0: 5432,
    backend_weight0: 0,
    backend_hostname1: standby,
    backend_port1: 5432,
    backend_weight1: 1,
    ...settings,
  };
  const lines = Object.entries(all).map(([name, value]) => `${name} = '${value}'\n`);
  writeSettings(options, 'pgpool.conf', lines.join(''));
  writeSettings(options, 'pcp.conf', '');
  // After SIGKILL, its child processes would stay.
  return { socket: folder, stop: await serve(path, ['-n', '-f', 'pgpool.conf', '-F', 'pcp.conf'], options, 'SIGINT') };
}

interface ServerOptions {
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
}

function inNewFolder(): ServerOptions {
  const folder = mkdtempSync(join(tmpdir(), 'lockd-sql-'));
  // Database servers refuse to run as root.
  const nobody = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : {};
  if (nobody.uid !== undefined) chownSync(folder, nobody.uid, nobody.gid);
  return { ...nobody, cwd: folder, env: { ...process.env, LC_ALL: 'C' } };
}

/** The server can run as another user, and has to read the file whatever the umask is. */
function writeSettings({ cwd }: ServerOptions, name: string, text: string): void {
  writeFileSync(join(cwd, name), text);
  chmodSync(join(cwd, name), 0o644);
}

function prepare(options: ServerOptions, program: string, args: readonly string[]): void {
  const { status, stderr, error } = spawnSync(program, args, { ...options, encoding: 'utf8', timeout: 60_000 });
  if (status !== 0) throw new Error(`${program} failed: ${error?.message ?? stderr}`);
}

/** Resolves, once the server is ready, to a function that stops it with `signal` and removes its folder. */
async function serve(
  path: string,
  args: readonly string[],
  options: ServerOptions,
  signal: NodeJS.Signals,
): Promise<() => Promise<void>> {
  const server = spawn(path, args, { ...options, stdio: ['ignore', 'ignore', 'pipe'] });
  const kill = (): boolean => server.kill(signal);
  process.once('exit', kill);
  const stop = async (): Promise<void> => {
    process.off('exit', kill);
    if (server.exitCode === null && server.signalCode === null) {
      server.kill(signal);
      await once(server, 'exit');
    }
    rmSync(options.cwd, { recursive: true, force: true });
  };
  try {
    await ready(server);
  } catch (error) {
    await stop();
    throw error;
  }
  return stop;
}

/** Resolves when the server logs that it is ready. Keeps reading standard error until the server exits. */
function ready(server: ChildProcess): Promise<void> {
  return new Promise((resolve, reject) => {
    let log = '';
    const timer = setTimeout(() => reject(new Error(`the server is not ready after a minute:\n${log}`)), 60_000);
    server.stderr?.setEncoding('utf8').on('data', (text: string) => {
      log = (log + text).slice(-4000);
      if (!/ready (to accept|for) (read.only )?connections|process up|successfully started/.test(log)) return;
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
