/**
 * Opens lockd's own connections past the HTTP mocks, proxy agents and tracers of the application, whether they were
 * installed before or after lockd was loaded. The connections of `connect()` are the application's, and do not use
 * this.
 */
import type { ClientRequest, ClientRequestArgs } from 'node:http';

interface SocketInterceptor {
  /** nock 15 and MSW 3 patch `Socket.prototype.connect`, and exempt the first connection within `run`. */
  readonly __MSW_INTERNAL_CONNECTION_CONTEXT?: { readonly run?: <Stream>(connect: () => Stream) => Stream };
}

/** Calls `connect`, which must open exactly one TCP, TLS or Unix socket. */
export function directSocket<Stream>(connect: () => Stream): Stream {
  const { __MSW_INTERNAL_CONNECTION_CONTEXT: exemption } = globalThis as SocketInterceptor;
  return exemption?.run === undefined ? connect() : exemption.run(connect);
}

type RequestOptions = ClientRequestArgs & {
  readonly createConnection: NonNullable<ClientRequestArgs['createConnection']>;
};

/** Like `http.request`, but uses no global agent, and therefore no proxy variable. TLS is up to `createConnection`. */
export function directRequest(options: RequestOptions): ClientRequest {
  const Request = originalClientRequest();
  return new Request({
    ...options,
    createConnection: (...args) => directSocket(() => options.createConnection(...args)),
  });
}

/** Mocks replace `http.ClientRequest` with a subclass or a proxy. The original is in the prototype chain of both. */
function originalClientRequest(): typeof ClientRequest {
  const http = process.getBuiltinModule('node:http');
  let prototype: object = http.ClientRequest.prototype;
  while (Reflect.getPrototypeOf(prototype) instanceof http.OutgoingMessage)
    prototype = Reflect.getPrototypeOf(prototype) as object;
  return prototype.constructor as typeof ClientRequest;
}

/**
 * Calls `create`, which must construct one WebSocket of `ws` for `url`. That constructor has no option for the function
 * that sends its handshake, so `request` is replaced until it returns.
 */
export function directWebSocket<Socket>(url: string, create: () => Socket): Socket {
  const module = process.getBuiltinModule(/^(wss|https):/i.test(url) ? 'node:https' : 'node:http') as object;
  const present = Reflect.getOwnPropertyDescriptor(module, 'request') as PropertyDescriptor;
  Reflect.defineProperty(module, 'request', { value: directRequest });
  try {
    return create();
  } finally {
    Reflect.defineProperty(module, 'request', present);
  }
}
