import {
  type ClientMessage,
  type ErrorCode,
  PROTOCOL_VERSION,
  printable,
  REPLY,
  type ServerMessage,
  SUBPROTOCOL_JSON,
  TYPE,
} from '@lockd/client/protocol';

const TIMEOUT_MS = 1500;

/** A failed request. The message is safe to display. `code` is set if the node replied with an error. */
export class RequestError extends Error {
  readonly code: ErrorCode | undefined;

  constructor(message: string, code?: ErrorCode) {
    super(message);
    this.code = code;
  }
}

/** Sends one request over a new connection, and resolves to its result. Rejects with a {@link RequestError}. */
export function request<Result>(url: string, credentials: string | null, message: ClientMessage): Promise<Result> {
  const socket = new WebSocket(url, SUBPROTOCOL_JSON);
  const send = (sent: ClientMessage): void => socket.send(JSON.stringify([sent]));
  let timer: number | undefined;
  return new Promise<Result>((resolve, reject) => {
    timer = setTimeout(() => reject(new RequestError('no answer')), TIMEOUT_MS);
    socket.onclose = () => reject(new RequestError('cannot be reached from here'));
    socket.onopen = () => {
      send(['hello', { version: PROTOCOL_VERSION, client: 'lockd-page', credentials }]);
      send(message);
    };
    socket.onmessage = (event: MessageEvent<string>) => {
      for (const reply of JSON.parse(event.data) as ServerMessage[]) {
        if (reply[TYPE] === 'result') resolve(reply[REPLY.result.value] as Result);
        if (reply[TYPE] === 'error') {
          reject(new RequestError(printable(reply[REPLY.error.message]), reply[REPLY.error.code]));
        }
      }
    };
  }).finally(() => {
    clearTimeout(timer);
    socket.close();
  });
}
