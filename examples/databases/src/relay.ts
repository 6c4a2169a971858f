import { once } from 'node:events';
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { DatabaseServer } from './servers.ts';

/** Gets the last bytes that a client has sent, and the server's response, as Latin-1. */
type Trigger = (request: string, response: string) => boolean;

/** Stands between clients and a server, to break their connections. New connections always work. */
export interface Relay extends DatabaseServer {
  /** Closes all connections, and returns their number. */
  cutAll(): number;
  /** Closes one connection in place of the next response that matches. A later call replaces the trigger. */
  cutAt(trigger: Trigger): Promise<void>;
}

const POSTGRESQL_SOCKET = '.s.PGSQL.5432';

/**
 * Matches PostgreSQL's command tag, or MySQL's request. Neither depends on how a library prepares the statement. Unlike
 * MariaDB, MySQL gets two bytes of query attributes before the text.
 */
export const isCommit: Trigger = (request, response) =>
  response.includes('COMMIT\0') || /^.{5}(?:..)?commit;?$/is.test(request);

/** `socket` is that of a `DatabaseServer`. */
export async function startRelay(socket: string): Promise<Relay> {
  const folder = mkdtempSync(join(tmpdir(), 'lockd-relay-'));
  const isPostgresql = statSync(socket).isDirectory();
  const path = join(folder, POSTGRESQL_SOCKET);
  const clients = new Set<Socket>();
  let armed: { readonly trigger: Trigger; readonly onCut: () => void } | undefined;

  const listener = createServer((client) => {
    const server = connect(isPostgresql ? join(socket, POSTGRESQL_SOCKET) : socket);
    let request = '';
    clients.add(client);
    client.on('error', () => {}).on('close', () => (clients.delete(client), server.destroy()));
    // The server's last message has its reason, such as the timeout for idle transactions.
    server.on('error', () => {}).on('close', () => client.destroySoon());
    client.on('data', (data) => (request = data.toString('latin1'))).pipe(server);
    server.on('data', (data) => {
      if (armed?.trigger(request, data.toString('latin1')) !== true) return void client.write(data);
      client.destroy();
      armed.onCut();
      armed = undefined;
    });
  });
  await once(listener.listen(path), 'listening');

  function cutAll(): number {
    const count = clients.size;
    for (const client of clients) client.destroy();
    return count;
  }
  return {
    socket: isPostgresql ? folder : path,
    cutAll,
    cutAt: (trigger) => new Promise((onCut) => (armed = { trigger, onCut })),
    async stop() {
      cutAll();
      await once(listener.close(), 'close');
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
