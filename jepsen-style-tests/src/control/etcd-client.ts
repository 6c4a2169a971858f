import { after } from '../clock.ts';

/**
 * A client for etcd's HTTP gateway, with only what locks need. Keys are sent as base64, and whole numbers as strings.
 */
export class EtcdClient {
  readonly #endpoints: readonly string[];
  #at = 0;

  constructor(endpoints: readonly string[]) {
    this.#endpoints = endpoints;
  }

  /** Creates a lease. Resolves to its id. */
  async grantLease(ttlSeconds: number): Promise<string> {
    const { ID } = await this.#post('/v3/lease/grant', { TTL: ttlSeconds }, 3000);
    if (typeof ID !== 'string') throw new Error('etcd granted no lease');
    return ID;
  }

  /** Renews a lease. Resolves to whether it still existed. */
  async keepAlive(lease: string, timeoutMs: number): Promise<boolean> {
    const { result } = await this.#post('/v3/lease/keepalive', { ID: lease }, timeoutMs);
    return Number((result as { readonly TTL?: string } | undefined)?.TTL ?? 0) > 0;
  }

  /** Waits for the lock `name`. Resolves to the key that etcd made for this holder. */
  async lock(name: string, lease: string, timeoutMs: number): Promise<string> {
    const { key } = await this.#post('/v3/lock/lock', { name: encode(name), lease }, timeoutMs);
    if (typeof key !== 'string') throw new Error('etcd granted no lock');
    return key;
  }

  async unlock(key: string): Promise<void> {
    await this.#post('/v3/lock/unlock', { key }, 3000);
  }

  /**
   * Resolves to the revision at which the key was created, or `undefined` if the key is gone. The revision serves as a
   * fencing token, because a later holder of a lock has a larger one.
   */
  async createRevision(key: string): Promise<number | undefined> {
    const { kvs } = await this.#post('/v3/kv/range', { key }, 3000);
    const first = (kvs as readonly { readonly create_revision?: string }[] | undefined)?.[0];
    return first?.create_revision === undefined ? undefined : Number(first.create_revision);
  }

  async #post(
    path: string,
    body: Readonly<Record<string, unknown>>,
    timeoutMs: number,
  ): Promise<Readonly<Record<string, unknown>>> {
    const controller = new AbortController();
    const cancel = after(timeoutMs, () => controller.abort(new Error(`etcd did not answer within ${timeoutMs} ms`)));
    try {
      const response = await fetch(`${this.#endpoints[this.#at % this.#endpoints.length]}${path}`, {
        method: 'POST',
        body: JSON.stringify(body),
        signal: controller.signal,
      });
      // The keep-alive endpoint streams its responses. One request gets one response, so the body is one JSON object.
      const answer = (await response.json()) as Readonly<Record<string, unknown>>;
      if (!response.ok) throw new Error(`etcd: ${JSON.stringify(answer['error'] ?? response.status)}`);
      return answer;
    } catch (error) {
      this.#at++;
      throw error;
    } finally {
      cancel();
    }
  }
}

function encode(text: string): string {
  return Buffer.from(text).toString('base64');
}
