// Stands in for the backend's database and its payment provider, which has a bad night.

import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';

export const CUSTOMERS: readonly string[] = Array.from({ length: 40 }, (_, index) => `customer-${index + 1}`);
export const TENANTS: readonly string[] = Array.from({ length: 9 }, (_, index) => `tenant-${index + 1}`);
/** By the number of the request. */
const OUTAGE = { from: 10, to: 18 };
const THROTTLED = 25;

interface Owner {
  readonly token: number;
  readonly pid: number;
}

interface State {
  readonly charged: string[];
  readonly declined: Set<string>;
  readonly owners: Map<string, Owner>;
  failedRequests: number;
}

type Query = Owner & { readonly customer: string; readonly tenant: string };
type Reply = { readonly status?: number; readonly headers?: Record<string, string>; readonly body?: object };

/** The night begins three seconds after `instanceCount` instances have asked for their settings. */
export async function startWorld(instanceCount: number): Promise<State & { url: string; stop(): void }> {
  const world: State = { charged: [], declined: new Set(['customer-7']), failedRequests: 0, owners: new Map() };
  const settings = Promise.withResolvers<Reply>();
  let [instances, requests] = [0, 0];
  const routes: Record<string, (query: Query) => Reply | Promise<Reply>> = {
    '/settings': () => {
      const due = new Date(Date.now() + 3000);
      const billingTime = `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`;
      if (++instances === instanceCount) settings.resolve({ body: { billingTime } });
      return settings.promise;
    },
    '/customers': () => ({ body: CUSTOMERS }),
    '/tenants': () => ({ body: TENANTS }),
    '/charge': ({ customer }) => {
      requests += 1;
      if (requests >= OUTAGE.from && requests <= OUTAGE.to) return { status: 503 };
      if (requests === THROTTLED) return { status: 429, headers: { 'retry-after': '1' } };
      if (world.declined.has(customer)) return { status: 402 };
      world.charged.push(customer);
      return {};
    },
    // The fencing token keeps a former owner out.
    '/sync': ({ tenant, token, pid }) => {
      if (token < (world.owners.get(tenant)?.token ?? 0)) return { status: 409 };
      world.owners.set(tenant, { token, pid });
      return {};
    },
  };
  const respond = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { status = 200, headers, body = {} } = await routes[request.url!]!((await json(request)) as Query);
    if (status !== 200) world.failedRequests += 1;
    response.writeHead(status, headers).end(JSON.stringify(body));
  };
  const server = createServer((request, response) => void respond(request, response).catch(() => response.destroy()));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const stop = (): void => server.close().closeAllConnections();
  return Object.assign(world, { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, stop });
}
