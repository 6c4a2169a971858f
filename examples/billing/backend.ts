// One instance of a billing backend. API_URL stands for its database and its payment provider.

import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type EachLock } from 'lockd/client';
import { exitOnSignals } from 'lockd/shutdown';

const locks = await connect({ endpoints: process.env['LOCKD_ENDPOINTS'] });
exitOnSignals(() => locks.close({ drain: '3s' }));

class ApiError extends Error {
  readonly code: string;
  readonly retryAfter: string | null;

  constructor(path: string, { status, headers }: Response) {
    super(`${path} has failed`);
    this.code = `HTTP_${status}`;
    this.retryAfter = headers.get('retry-after');
  }
}

async function api<Result>(path: string, body: object = {}): Promise<Result> {
  const request = { method: 'POST', body: JSON.stringify(body), signal: AbortSignal.timeout(60_000) };
  const response = await fetch(new URL(path, process.env['API_URL']), request);
  const result = (await response.json()) as Result;
  if (!response.ok) throw new ApiError(path, response);
  return result;
}

const payments = locks.limiter('payments', { concurrency: 5, rate: 20, per: '1s' });

function charge(customer: string, { idempotencyKey }: EachLock): Promise<void> {
  return payments.run(async () => {
    try {
      await api('/charge', { customer, idempotencyKey });
    } catch (error) {
      if (error instanceof ApiError && error.retryAfter) await payments.pause(`${Number(error.retryAfter)}s`);
      throw error;
    }
  });
}

const { billingTime } = await api<{ billingTime: string }>('/settings');
const isDeclined = (error: unknown): boolean => error instanceof ApiError && error.code === 'HTTP_402';
const retry = { attempts: 5, delay: '1s', shouldRetry: (error: unknown) => !isDeclined(error) } as const;
const onError = (error: unknown): void => console.error(String(error));

locks.schedule('invoices', billingTime, { timeZone: 'UTC', maxHold: '2h', retry, onError }, async ({ each }) =>
  each('charge', await api<string[]>('/customers'), { id: String, concurrency: 5 }, charge),
);

locks.spread('sync', { items: () => api<string[]>('/tenants') }, async (tenant, term) => {
  while (!term.signal.aborted) {
    await api('/sync', { tenant, token: term.token, pid: process.pid });
    await sleep(200);
  }
});
