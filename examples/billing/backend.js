// One instance of a billing backend. API_URL stands for its database and its payment provider.

import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'lockd/client';
import { exitOnSignals } from 'lockd/shutdown';

const locks = await connect({ endpoints: process.env.LOCKD_ENDPOINTS.split(',') });
exitOnSignals(() => locks.close({ drain: '3s' }));

async function api(path, body = {}) {
  const request = { method: 'POST', body: JSON.stringify(body), signal: AbortSignal.timeout(60_000) };
  const response = await fetch(new URL(path, process.env.API_URL), request);
  const result = await response.json();
  if (response.ok) return result;
  const retryAfter = response.headers.get('retry-after');
  throw Object.assign(new Error(`${path} has failed`), { code: `HTTP_${response.status}`, retryAfter });
}

const payments = locks.limiter('payments', { concurrency: 5, rate: 20, per: '1s' });

function charge(customer, { idempotencyKey }) {
  return payments.run(async () => {
    try {
      await api('/charge', { customer, idempotencyKey });
    } catch (error) {
      if (error.retryAfter) await payments.pause(`${error.retryAfter}s`);
      throw error;
    }
  });
}

const { billingTime } = await api('/settings');
const retry = { attempts: 5, delay: '1s', shouldRetry: (error) => error.code !== 'HTTP_402' };
const onError = (error) => console.error(error.message);

locks.schedule('invoices', billingTime, { timeZone: 'UTC', maxHold: '2h', retry, onError }, async ({ each }) =>
  each('charge', await api('/customers'), { id: String, concurrency: 5 }, charge),
);

locks.spread('sync', { items: () => api('/tenants') }, async (tenant, term) => {
  while (!term.signal.aborted) {
    await api('/sync', { tenant, token: term.token, pid: process.pid });
    await sleep(200);
  }
});
