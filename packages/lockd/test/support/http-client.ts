import { once } from 'node:events';
import { request as httpRequest, type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import { type RequestOptions as HttpsOptions, request as httpsRequest } from 'node:https';
import { text } from 'node:stream/consumers';
import { responseProblem } from './openapi.ts';

type RequestOptions = Omit<HttpsOptions, 'headers'> & {
  readonly headers?: Readonly<Record<string, string | undefined>>;
};

export interface Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Record<string, unknown>;
}

/** Pads a word to 16 characters, the minimum length of a lock's secret key. */
export const keyOf = (word: string): string => word.padEnd(16, '.');

/** A client of the HTTP API. It rejects every response that differs from docs/openapi.yaml. */
export class HttpClient {
  readonly url: string;
  readonly #options: RequestOptions;

  /** `url` may also be the WebSocket URL of a node. */
  constructor(url: string, options: RequestOptions = {}) {
    this.url = url.replace(/^ws/, 'http');
    this.#options = options;
  }

  with(options: RequestOptions): HttpClient {
    return new HttpClient(this.url, { ...this.#options, ...options });
  }

  acquire(name: string, key: string, more: object = {}): Promise<Reply> {
    return this.post('/v1/acquire', { name, key: keyOf(key), leaseMs: 60_000, ...more });
  }

  extend(name: string, key: string, leaseMs = 60_000): Promise<Reply> {
    return this.post('/v1/extend', { name, key: keyOf(key), leaseMs });
  }

  release(name: string, key: string): Promise<Reply> {
    return this.post('/v1/release', { name, key: keyOf(key) });
  }

  inspect(name: string): Promise<Reply> {
    return this.send('GET', `/v1/lock?${new URLSearchParams({ name }).toString()}`);
  }

  post(path: string, body: unknown): Promise<Reply> {
    return this.send('POST', path, JSON.stringify(body));
  }

  async send(method: string, path: string, payload?: string | Uint8Array): Promise<Reply> {
    const type = payload === undefined ? {} : { 'content-type': 'application/json' };
    const options = { agent: false, ...this.#options, method, path, headers: { ...type, ...this.#options.headers } };
    const request = (this.url.startsWith('https') ? httpsRequest : httpRequest)(this.url, options);
    // Send a Buffer. With a string body, Node.js would encode the headers as UTF-8 instead of Latin-1.
    request.end(typeof payload === 'string' ? Buffer.from(payload) : payload);
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    request.on('error', () => {});
    const { statusCode: status = 0, headers } = response;
    const content = await text(response);
    const body = (
      headers['content-type'] === 'application/json' && method !== 'HEAD' ? JSON.parse(content) : { content }
    ) as Reply['body'];
    const problem = responseProblem(method, path.split('?', 1)[0] as string, status, body);
    if (problem !== undefined) throw new Error(`${method} ${path} returned ${status} ${content}: ${problem}`);
    return { status, headers, body };
  }
}
