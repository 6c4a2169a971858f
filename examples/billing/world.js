// Stands in for the backend's database and its payment provider, which has a bad night.

import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

export const CUSTOMERS = Array.from({ length: 40 }, (_, index) => `customer-${index + 1}`);
export const TENANTS = Array.from({ length: 9 }, (_, index) => `tenant-${index + 1}`);
/** By the number of the request. */
const OUTAGE = { from: 10, to: 18 };
const THROTTLED = 25;

/** The night begins three seconds after `instanceCount` instances have asked for their settings. */
export async function startWorld(instanceCount) {
  const world = { charged: [], declined: new Set(['customer-7']), failedRequests: 0, owners: new Map() };
  const settings = Promise.withResolvers();
  let [instances, requests] = [0, 0];
  const routes = {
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
  const respond = async (request, response) => {
    const { status = 200, headers, body = {} } = await routes[request.url](await json(request));
    if (status !== 200) world.failedRequests += 1;
    response.writeHead(status, headers).end(JSON.stringify(body));
  };
  const server = createServer((request, response) => void respond(request, response).catch(() => response.destroy()));
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  const stop = () => server.close().closeAllConnections();
  return Object.assign(world, { url: `http://127.0.0.1:${server.address().port}`, stop });
}
