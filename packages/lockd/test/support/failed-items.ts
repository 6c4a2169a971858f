import { connect, type LockClient } from '@lockd/client';
import { until } from '@lockd/testkit';
import { onTestFinished } from 'vitest';

export async function failInvoices(options: Parameters<typeof connect>[0]) {
  const client = await connect(options);
  onTestFinished(() => client.close());
  return await failInvoicesOf(client);
}

/** Schedules `billing/invoices`, whose only tick fails for two items until `repair()`. */
export async function failInvoicesOf(client: LockClient) {
  let isBroken = true;
  const due = new Date(Math.ceil(Date.now() / 1000) * 1000 + 1000);
  const pattern = `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`;
  const retry = { attempts: 2, shouldRetry: () => false };
  const job = client.schedule('billing/invoices', pattern, { timeZone: 'UTC', onError: () => {}, retry }, ({ each }) =>
    each('charge', ['c1', 'c2', '<b>\u001b[2J'], { id: String }, (customer) => {
      if (isBroken && customer !== 'c1') throw Object.assign(new Error('secret'), { code: 'E402' });
    }),
  );
  await until('the failure', async () => (await client.listSchedules('billing/'))[0]?.unfinished?.length === 1);
  return { client, job, due, repair: () => void (isBroken = false) };
}
