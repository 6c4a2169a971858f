import { type ClientHttp2Session, connect, constants } from 'node:http2';

/**
 * Makes unary gRPC calls over one HTTP/2 connection without TLS, using `node:http2`. It has no interceptors, deadlines
 * or metadata, so it needs less CPU than a full gRPC library, which favors etcd in comparisons. If the connection
 * breaks, the next call connects to the next of `endpoints`.
 */
export class GrpcConnection {
  readonly #endpoints: readonly string[];
  #turn = 0;
  #session: ClientHttp2Session | undefined;

  /** `endpoints` are `http://host:port`. */
  constructor(endpoints: readonly string[]) {
    this.#endpoints = endpoints;
  }

  /** Resolves to the response message. Rejects with the connection's error, or with grpc-status and grpc-message. */
  call(path: string, request: Buffer): Promise<Buffer> {
    const session = this.#open();
    return new Promise((resolve, reject) => {
      const stream = session.request({
        [constants.HTTP2_HEADER_METHOD]: 'POST',
        [constants.HTTP2_HEADER_PATH]: path,
        [constants.HTTP2_HEADER_CONTENT_TYPE]: 'application/grpc',
        [constants.HTTP2_HEADER_TE]: 'trailers',
      });
      const chunks: Buffer[] = [];
      let status: string | undefined;
      let message = '';
      const takeStatus = (headers: Record<string, string | string[] | number | undefined>): void => {
        if (headers['grpc-status'] === undefined) return;
        status = String(headers['grpc-status']);
        message = String(headers['grpc-message'] ?? '');
      };
      stream.on('response', takeStatus);
      stream.on('trailers', takeStatus);
      stream.on('data', (chunk: Buffer) => chunks.push(chunk));
      stream.on('error', reject);
      stream.on('close', () => {
        if (status === '0') resolve(Buffer.concat(chunks).subarray(5));
        else reject(new Error(status === undefined ? 'grpc: connection lost' : `grpc: status ${status} ${message}`));
      });
      // The frame: one byte for "not compressed", four bytes of length, the message.
      const frame = Buffer.allocUnsafe(5 + request.length);
      frame[0] = 0;
      frame.writeUInt32BE(request.length, 1);
      request.copy(frame, 5);
      stream.end(frame);
    });
  }

  close(): void {
    this.#session?.destroy();
  }

  #open(): ClientHttp2Session {
    const current = this.#session;
    if (current !== undefined && !current.closed && !current.destroyed) return current;
    const endpoint = this.#endpoints[this.#turn++ % this.#endpoints.length] as string;
    const session = connect(endpoint);
    // Session errors can be ignored here, because each pending call is rejected through its own HTTP/2 stream.
    session.on('error', () => session.destroy());
    session.on('goaway', () => session.destroy());
    this.#session = session;
    return session;
  }
}
