/** An instance of a shop: it checks carts out as the guides advise, beside a batch that keeps the limiter busy. */

import { monotonicNs, sleep } from '../clock.ts';
import { withUnits } from '../periods.ts';
import { Random } from '../random.ts';
import { editOnLoad } from '../sim/planted/edit.ts';
import { SHOP_BUGS } from './bugs.ts';
import {
  BUDGET,
  type ClerkSettings,
  LIMITS,
  type Order,
  type PauseReport,
  PRICE,
  type ProviderCall,
  type Receipt,
  TOKENS,
} from './messages.ts';

const BATCH_WORKERS = 6;
/** Calls are small and large in turns of this length, so that each of the two rates is reached. */
const PHASE_NS = 4e9;
const REFUSED_PAUSE_MS = 200;
const DECLINED = new Error('the card was declined');

interface Purpose extends Pick<ProviderCall, 'account' | 'charge'> {
  readonly wait?: number;
  readonly onStart?: () => void;
}

const bug = SHOP_BUGS.find(({ name }) => name === process.argv[3]);
if (bug !== undefined) editOnLoad(bug.edits);
const { connect, LockdError } = await import('@lockd/client');

const { endpoints, provider, seed } = JSON.parse(process.argv[2] as string) as ClerkSettings;
const random = Random.split(seed, 'clerk');
const locks = await connect({ endpoints, sessionTtl: '4s', onReleaseError() {} });
const payments = locks.limiter('payments', { ...withUnits(LIMITS), rates: { tokens: withUnits(TOKENS) } });
let isClosing = false;

const phase = (): number => Math.floor(monotonicNs() / PHASE_NS);

function callProvider(group: string, purpose: Purpose = {}): Promise<void> {
  const estimate = random.between(1, phase() % 2 === 0 ? 500 : 12_000);
  const tokens = random.pick([estimate, Math.floor(estimate / 2)]);
  const { onStart, wait, ...reported } = purpose;
  return payments.run({ group, cost: { tokens: estimate }, wait }, async ({ signal, setCost }) => {
    const call: ProviderCall = {
      startedNs: monotonicNs(),
      takesMs: random.pick([1, 10, 30, 200]),
      tokens,
      ...reported,
    };
    onStart?.();
    const response = await post(group, call, signal);
    setCost({ tokens });
    if (response.status !== 429) return;
    const askedNs = monotonicNs();
    await payments.pause(`${Number(response.headers.get('retry-after'))}s`);
    await post('paused', { askedNs, storedNs: monotonicNs() }, null);
  });
}

/** All clerks serve one account in each phase, so that its budget runs out. */
function callWithinBudget(): Promise<void> {
  const account = phase();
  const budget = locks.limiter(`account:${account}`, { rates: { credits: BUDGET } });
  const cost = { credits: PRICE };
  return budget.run({ cost, wait: 0 }, ({ setCost }) => {
    // A call that the provider's limiter refuses costs the account nothing.
    setCost({ credits: 0 });
    return callProvider('accounts', { account, wait: 1000, onStart: () => setCost(cost) });
  });
}

async function post(path: string, body: ProviderCall | PauseReport, signal: AbortSignal | null): Promise<Response> {
  const response = await fetch(`${provider}${path}`, { method: 'POST', body: JSON.stringify(body), signal });
  await response.text();
  return response;
}

async function checkOut({ cart, hold, fate }: Order): Promise<void> {
  let outcome = 'sold';
  try {
    await locks.keyed.withLock(hold, async ({ idempotencyKey }) => {
      await callProvider('checkout', fate === 'decline' ? {} : { charge: { cart, idempotencyKey } });
      if (fate === 'decline') throw DECLINED;
      if (fate === 'crash') process.kill(process.pid, 'SIGKILL');
    });
  } catch (error) {
    outcome = error === DECLINED ? 'declined' : error instanceof LockdError ? error.code : String(error);
  }
  process.send?.({ cart, outcome } satisfies Receipt);
}

async function keepCalling(call: () => Promise<void>): Promise<void> {
  // oxlint-disable-next-line no-unmodified-loop-condition -- the listener of SIGTERM sets it
  while (!isClosing) await call().catch(() => sleep(REFUSED_PAUSE_MS));
}

process.on('disconnect', () => process.exit(1));
process.on('message', (order: Order) => void checkOut(order));
process.on('SIGTERM', () => {
  isClosing = true;
  void locks.close({ drain: '2s' }).then(() => process.exit(0));
});
// The first request loads the HTTP client, which takes longer than a limiter's margin.
await fetch(provider).catch(() => {});
for (let count = 0; count < BATCH_WORKERS; count++) void keepCalling(() => callProvider('batch'));
void keepCalling(callWithinBudget);
process.stdout.write(`${JSON.stringify({ event: 'ready' })}\n`);
