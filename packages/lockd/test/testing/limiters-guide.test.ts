/** Runs the recipes of docs/guides/limiters.md as they are printed, against a provider that records its requests. */
import type { Limiter, LockClient } from '@lockd/client';
import { testCluster } from 'lockd/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../support/guides.ts';

type Ask = (prompt: string, options?: object) => Promise<unknown>;
type AskFor = (user: typeof USER, prompt: string) => Promise<unknown>;

const USER = { id: 7, plan: 'free', dailyTokens: 20_000 };
const outcomeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'done',
    ({ code, message }) => code ?? message,
  );

async function setUp() {
  const cluster = await testCluster({ startDate: '2027-03-01T02:59:59Z' });
  onTestFinished(() => cluster.close());
  const warn = vi.spyOn(process, 'emitWarning');
  onTestFinished(() => expect(warn).not.toHaveBeenCalled());
  const provider = { tokens: 200, refusal: undefined as ResponseInit | undefined, arrivals: [] as number[] };

  async function fetch() {
    provider.arrivals.push(cluster.date.getTime());
    await cluster.sleep(20);
    const { refusal, tokens } = provider;
    return refusal ? new Response(null, refusal) : { ok: true, json: () => ({ usage: { total_tokens: tokens } }) };
  }

  async function start() {
    const locks: LockClient = await cluster.connect();
    const names = '{ model, ask, costOf }';
    const shared = await run<{ model: Limiter; ask: Ask }>('function ask(', { locks, fetch, url: '' }, names);
    return { locks, ...shared, askFor: await run<AskFor>('function askFor(', { locks, ...shared }, 'askFor') };
  }

  const settle = (call: Promise<unknown>) => cluster.advanceUntil(outcomeOf(call));
  return { cluster, provider, settle, first: await start(), second: await start() };
}

test.each([
  ['seconds', '30', 30_000],
  ['a date', 'Mon, 01 Mar 2027 03:00:19 GMT', 20_000],
  ['no header', '', 10_000],
])('a 429 with %s pauses another instance', async (_, retryAfter, pauseMs) => {
  const { provider, settle, first, second } = await setUp();
  provider.refusal = { status: 429, headers: { 'retry-after': retryAfter } };
  expect(await settle(first.ask('Hello'))).toBe('the provider has answered 429');
  provider.refusal = undefined;
  expect(await settle(second.ask('Hello'))).toBe('done');
  const [refusedAt = 0, startedAt = 0] = provider.arrivals;
  expect(Math.round((startedAt - refusedAt) / 1000) * 1000).toBe(pauseMs);
});

test.each([
  ['succeeds', undefined, 'done'],
  ['is refused', { status: 503 }, 'the provider has answered 503'],
])('a call that %s gives the rest of its estimate back', async (_, refusal, outcome) => {
  const { provider, settle, first } = await setUp();
  provider.refusal = refusal;
  const prompt = 'x'.repeat(900_000);
  for (let count = 0; count < 3; count++) expect(await settle(first.ask(prompt, { wait: '5s' }))).toBe(outcome);
});

test('a user pays the real costs of successful calls, on any instance, and gets more with a new plan', async () => {
  const { provider, settle, first, second } = await setUp();
  const prompt = 'x'.repeat(7000);
  provider.refusal = { status: 503 };
  for (let count = 0; count < 3; count++) expect(await settle(first.askFor(USER, prompt))).toMatch('503');
  Object.assign(provider, { refusal: undefined, tokens: 3500 });
  const outcomes = [];
  for (const { askFor } of [first, second, first, second, first]) outcomes.push(await settle(askFor(USER, prompt)));
  // After four calls, 6,000 tokens are left, and the estimate is 8,000.
  expect(outcomes).toEqual(['done', 'done', 'done', 'done', 'LOCKD_BUSY']);
  expect(await settle(first.askFor({ ...USER, id: 8 }, prompt))).toBe('done');
  const upgraded = { ...USER, dailyTokens: 25_000 };
  expect(await settle(first.askFor(upgraded, prompt))).toBe('LOCKD_BUSY');
  expect(await settle(first.askFor({ ...upgraded, plan: 'pro' }, prompt))).toBe('done');
});

test("a refusal by the provider's limiter costs the user nothing", async () => {
  const { settle, first } = await setUp();
  const prompt = 'x'.repeat(15_000);
  await first.model.pause('7s');
  expect([await settle(first.askFor(USER, prompt)), await settle(first.askFor(USER, prompt))]).toEqual([
    'LOCKD_WAIT_TIMEOUT',
    'done',
  ]);
});

test.each([
  ['requests', 100],
  ['tokens', 19_000],
])('a batch that could use up the %s leaves room for web requests', { tags: 'thorough' }, async (_, length) => {
  const { cluster, provider, settle, first, second } = await setUp();
  provider.tokens = length + 1000;
  const text = 'x'.repeat(length);
  const db = {
    articles: () => Array.from({ length: 1000 }, (_, id) => ({ id, text })),
    saveSummary: vi.fn<() => void>(),
  };
  await run('batchShare', { ...first, db });
  for (let count = 0; count < 4; count++) {
    await cluster.advance('5s');
    expect(await settle(second.ask('Hello', { wait: '5s' }))).toBe('done');
  }
  expect(db.saveSummary.mock.calls.length).toBeGreaterThan(12);
  await cluster.advanceUntil(first.locks.close({ drain: '3s' }));
});
