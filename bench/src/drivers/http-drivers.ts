/** Drivers for the HTTP/1.1 JSON APIs of lockd and etcd. Each worker has one persistent connection to the leader. */
import { randomUUID } from 'node:crypto';
import { Agent, request } from 'node:http';
import type { ConnectOptions, DriverSpec, LockDriver } from './driver.ts';

/** etcd's leases outlast the run, so no renewals are sent. */
const LEASE_SECONDS = 3600;

type Json = Readonly<Record<string, unknown>>;

class JsonClient {
  readonly #agent = new Agent({ keepAlive: true });
  readonly #url: URL;

  constructor({ endpoints }: DriverSpec) {
    this.#url = new URL(endpoints[0] as string);
  }

  /** Rejects unless the status is 200. */
  post(path: string, body: Json): Promise<Json> {
    const { hostname, port } = this.#url;
    const options = {
      hostname,
      port,
      path,
      method: 'POST',
      agent: this.#agent,
      headers: { 'content-type': 'application/json' },
    };
    return new Promise((resolve, reject) => {
      const sent = request(options, (response) => {
        let text = '';
        response.setEncoding('utf8').on('data', (chunk: string) => {
          text += chunk;
        });
        response.on('end', () => {
          if (response.statusCode === 200) resolve(JSON.parse(text) as Json);
          else reject(new Error(`${path}: status ${response.statusCode}`));
        });
      });
      sent.on('error', reject).end(JSON.stringify(body));
    });
  }

  readonly close = async (): Promise<void> => this.#agent.destroy();
}

export function connectLockdHttp(spec: DriverSpec, { ttlMs }: ConnectOptions): LockDriver {
  const client = new JsonClient(spec);
  const driver: LockDriver<Json> = {
    async acquire(_worker, name) {
      const lock = { name, key: randomUUID() };
      await client.post('/v1/acquire', { ...lock, leaseMs: ttlMs });
      return lock;
    },
    async release(_worker, lock) {
      await client.post('/v1/release', lock);
    },
    close: client.close,
  };
  return driver;
}

/**
 * `etcd-http` uses etcd's lock service. `etcd-http-txn` creates a key if it is absent, which is cheaper but cannot
 * wait.
 */
export async function connectEtcdHttp(spec: DriverSpec, { workers }: ConnectOptions): Promise<LockDriver> {
  const client = new JsonClient(spec);
  const grant = async (): Promise<unknown> => (await client.post('/v3/lease/grant', { TTL: LEASE_SECONDS }))['ID'];
  const leases = await Promise.all(Array.from({ length: workers }, grant));
  const lockService: LockDriver = {
    acquire: async (worker, name) =>
      (await client.post('/v3/lock/lock', { name: btoa(name), lease: leases[worker] }))['key'],
    async release(_worker, key) {
      await client.post('/v3/lock/unlock', { key });
    },
    close: client.close,
  };
  const transaction: LockDriver<string> = {
    async acquire(worker, name) {
      const key = btoa(name);
      const { succeeded } = await client.post('/v3/kv/txn', {
        compare: [{ key, target: 'VERSION', version: 0 }],
        success: [{ requestPut: { key, lease: leases[worker] } }],
      });
      if (succeeded !== true) throw new Error(`etcd: ${name} is held`);
      return key;
    },
    async release(_worker, key) {
      await client.post('/v3/kv/deleterange', { key });
    },
    close: client.close,
  };
  return spec.type === 'etcd-http' ? lockService : transaction;
}
