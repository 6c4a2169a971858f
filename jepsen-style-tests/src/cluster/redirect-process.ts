/**
 * Loaded first in every thread of an embedded instance. An instance dials the addresses that the others bind, so no option
 * can put a link in between. This replaces the port of each outgoing connection with that of the instance's own link.
 */
import { Socket } from 'node:net';

const links = JSON.parse(process.env['JEPSEN_LINKS'] ?? '') as Readonly<Record<string, number>>;
const connect = Reflect.get(Socket.prototype, 'connect') as (this: Socket, ...args: unknown[]) => Socket;

Socket.prototype.connect = function (this: Socket, options: unknown, ...rest: unknown[]): Socket {
  const port = links[String((options as { readonly port?: unknown }).port)];
  return connect.call(this, port === undefined ? options : { ...(options as object), port }, ...rest);
};
