import { installedServers, type ServerProgram, startServer } from '@lockd/example-databases';
import { programVersion } from '../measure/machine.ts';
import type { LockSystem } from './system.ts';

const MISSING = 'PostgreSQL is not installed (Debian: apt-get install postgresql)';

function installed(): ServerProgram | undefined {
  return installedServers().find(({ name }) => name === 'PostgreSQL');
}

/** A private PostgreSQL server. Its data is outside the scratch directory, because advisory locks use no disk. */
export const postgresqlSystem: LockSystem = {
  name: 'PostgreSQL',
  description:
    '1 server on a Unix socket. Advisory locks are only in memory and are not replicated: a restart loses all locks',
  unavailable: () => (installed() === undefined ? MISSING : undefined),
  async start() {
    const program = installed();
    if (program === undefined) throw new Error(MISSING);
    const server = await startServer(program);
    return {
      name: program.name,
      version: /\d\S*/.exec(programVersion(program.path, ['--version']) ?? '')?.[0] ?? 'unknown version',
      driver: { type: 'postgresql', endpoints: [server.socket] },
      // PostgreSQL forks a process for each connection, and no benchmark measures their CPU time.
      processes: async () => [],
      stop: () => server.stop(),
    };
  },
};
