/**
 * Preloaded in every thread of an embedded instance, to route its connections through the test's proxies. Instances
 * connect to the addresses that the others bind, so no option can insert a proxy. This module therefore replaces the
 * port of each outgoing connection.
 */
import { syncBuiltinESMExports } from 'node:module';
import { Socket } from 'node:net';
import threads, { type WorkerOptions } from 'node:worker_threads';

const links = JSON.parse(process.env['JEPSEN_LINKS'] ?? '') as Readonly<Record<string, number>>;
const connect = Reflect.get(Socket.prototype, 'connect') as (this: Socket, ...args: unknown[]) => Socket;

Socket.prototype.connect = function (this: Socket, options: unknown, ...rest: unknown[]): Socket {
  const port = links[String((options as { readonly port?: unknown }).port)];
  return connect.call(this, port === undefined ? options : { ...(options as object), port }, ...rest);
};

// lockd starts its worker threads without the preloads in NODE_OPTIONS, so add this module to each worker explicitly.
threads.Worker = class extends threads.Worker {
  constructor(file: string | URL, options: WorkerOptions = {}) {
    super(file, { ...options, execArgv: [...(options.execArgv ?? []), `--import=${import.meta.url}`] });
  }
};
syncBuiltinESMExports();
