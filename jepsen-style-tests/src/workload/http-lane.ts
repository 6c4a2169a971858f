import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { json } from 'node:stream/consumers';
import { errorText } from '../error-text.ts';
import type { HistoryLine } from '../history/history-line.ts';
import type { LaneContext } from './lanes.ts';

/** A request is repeated for this long after status 503 or no response. */
const RETRY_MS = 8000;
const RESPONSE_TIMEOUT_MS = 4000;
const MAX_DUPLICATE_DELAY_MS = 400;
/** How long after it was sent a request without a response may still take effect, because a partition can delay it. */
const UNANSWERED_NS = 60e9;

interface Holder {
  readonly token: string;
  readonly metadata?: { readonly owner?: string };
}

/** The result of one HTTP request. `status` is 0 if there was no response. */
interface Reply {
  readonly status: number;
  readonly sentNs: number;
  readonly returnNs: number;
  readonly body: {
    readonly token?: string;
    readonly validMs?: number;
    readonly released?: boolean;
    readonly code?: string;
    readonly outcome?: string;
    readonly because?: HistoryLine['because'] | 'holder';
    readonly holder?: Holder;
    readonly holders?: readonly Holder[];
  };
}

type Send = (path: string, body: object | undefined, timeoutMs: number) => Promise<Reply>;

/**
 * A workload that takes keyed locks over HTTP from random nodes (`urls`). It duplicates and delays requests and drops
 * connections, so that the duplicates of one acquisition overlap the next ones. SDK requests compete for the same
 * locks.
 */
export async function httpLane(context: LaneContext, urls: readonly string[]): Promise<void> {
  const { client, recorder, time, random, report, stop } = context;
  const agent = new Agent({ keepAlive: true });
  const send: Send = async (path, body, timeoutMs) => {
    const sentNs = time.nowNs();
    const options = {
      agent,
      method: body === undefined ? 'GET' : 'POST',
      headers: { 'content-type': 'application/json' },
    };
    const outgoing = request(random.pick(urls) + path, options).on('error', () => {});
    const cancel = time.after(timeoutMs, () => outgoing.destroy());
    try {
      const [response] = (await once(outgoing.end(JSON.stringify(body)), 'response')) as [IncomingMessage];
      const content = (await json(response)) as Reply['body'];
      return { status: response.statusCode ?? 0, body: content, sentNs, returnNs: time.nowNs() };
    } catch {
      return { status: 0, body: {}, sentNs, returnNs: time.nowNs() };
    } finally {
      cancel();
    }
  };

  const settling = new Set<Promise<unknown>>();
  for (let count = 1; !stop.aborted; count++) {
    const name = `http:${random.between(1, 3)}`;
    const waitMs = random.chance(0.4) ? 0 : random.between(200, 3000);
    if (random.chance(0.2)) {
      const hold = await recorder.acquire({ keys: [name], waitMs: 5000 });
      if (hold !== undefined) {
        await time.sleep(random.between(0, 30), stop);
        await recorder.release(hold);
      }
    } else {
      const acquisition = new Acquisition(context, send, `${client}/http${count}`, name, waitMs);
      await acquisition.run();
      const settled: Promise<unknown> = acquisition
        .settle()
        .catch((error: unknown) => report({ type: 'violation', check: 'client', what: errorText(error) }))
        .finally(() => settling.delete(settled));
      settling.add(settled);
    }
    if (random.chance(0.2)) {
      const { status, body, sentNs, returnNs } = await send(`/v1/lock?name=${name}`, undefined, RESPONSE_TIMEOUT_MS);
      const [first] = body.holders ?? [];
      const token = first === undefined ? null : Number(first.token);
      const read = {
        client,
        op: 'read',
        key: name,
        owner: null,
        call: sentNs,
        return: returnNs,
        result: 'ok',
      } as const;
      if (status === 200) report({ type: 'line', line: { ...read, token, holder: first?.metadata?.owner ?? null } });
    }
    await time.sleep(random.between(10, 120), stop);
  }
  await Promise.all(settling);
  agent.destroy();
}

type Call = 'acquire' | 'extend' | 'release';

/**
 * One acquisition of a keyed lock over HTTP. Its retries and duplicates use the same key, and count as one acquire in
 * the history.
 */
class Acquisition {
  readonly #context: LaneContext;
  readonly #send: Send;
  readonly #waitMs: number;
  readonly #leaseMs: number;
  /** The history line of the acquire, with an unknown result. The recorded lines are derived from it. */
  readonly #line: HistoryLine & { readonly owner: string };
  readonly #replies: Readonly<Record<Call, Reply[]>> = { acquire: [], extend: [], release: [] };
  readonly #duplicates: Promise<void>[] = [];
  /** The first response with status 200. */
  #grant: Reply | undefined;
  #releasedNs: number | undefined;

  constructor(context: LaneContext, send: Send, owner: string, name: string, waitMs: number) {
    const { client, random, time } = context;
    this.#context = context;
    this.#send = send;
    this.#waitMs = waitMs;
    this.#leaseMs = random.between(500, 1200);
    const unknown = { token: null, holder: null, return: null, result: 'unknown' } as const;
    this.#line = { client, op: 'acquire', key: name, owner, call: time.nowNs(), ...unknown };
  }

  /** Acquires, works and releases. Sometimes it lets the lease expire instead. */
  async run(): Promise<void> {
    const { random, time, report, stop } = this.#context;
    report({ type: 'begin', line: this.#line });
    await this.#call('acquire');
    if (this.#grant !== undefined) {
      await time.sleep(random.between(0, 40), stop);
      if (random.chance(0.25)) await this.#call('extend');
      if (random.chance(0.08)) return;
    }
    this.#releasedNs = time.nowNs();
    report({ type: 'releasing', owner: this.#line.owner, at: this.#releasedNs });
    await this.#call('release');
    // On a busy machine, few of the random delays outlast the release.
    if (this.#replies.release.some(({ status }) => status === 200) && random.chance(0.2))
      this.#duplicates.push(this.#repeat('acquire', 0));
  }

  /** Waits for the duplicates, then checks all responses and completes the history. */
  async settle(): Promise<void> {
    await Promise.all(this.#duplicates);
    const { acquire, extend, release } = this.#replies;
    const endedNs = Math.min(...release.filter(({ status }) => status === 200).map(({ returnNs }) => returnNs));
    const replies = [...acquire, ...extend];
    for (const { status, sentNs } of replies)
      if (sentNs > endedNs && (status === 200 || status === 409)) this.#violation(`got ${status} after its release`);
    const effective = replies.filter(
      ({ status, body, sentNs }) => sentNs <= endedNs && !(status >= 500 && body.outcome === 'not-applied'),
    );
    if (this.#grant === undefined) this.#recordRefusal(effective);
    else this.#recordEnd(this.#grant, effective);
  }

  /** Sends a request and its duplicates. Resolves when the original has a final response, or is given up. */
  #call(call: Call): Promise<void> {
    const { random, time } = this.#context;
    for (let count = random.pick([0, 0, 1, 1, 2]); count > 0; count--) {
      const delayMs = random.between(0, random.chance(0.5) ? 5 : MAX_DUPLICATE_DELAY_MS);
      this.#duplicates.push(time.sleep(delayMs).then(() => this.#repeat(call, 0)));
    }
    return this.#repeat(call, RETRY_MS);
  }

  async #repeat(call: Call, forMs: number): Promise<void> {
    const { random, time, report } = this.#context;
    const { key: name, owner } = this.#line;
    const waitMs = call === 'acquire' ? this.#waitMs : 0;
    const body = {
      name,
      key: owner.padEnd(16, '.'),
      ...(call === 'release' ? {} : { leaseMs: this.#leaseMs }),
      ...(call === 'acquire' ? { waitMs, metadata: { owner } } : {}),
    };
    const untilNs = time.nowNs() + forMs * 1e6;
    for (;;) {
      const timeoutMs = random.chance(0.05) ? random.between(0, 30) : waitMs + RESPONSE_TIMEOUT_MS;
      const reply = await this.#send(`/v1/${call}`, body, timeoutMs);
      this.#replies[call].push(reply);
      const { status } = reply;
      if (status === 200 && call !== 'release') this.#recordGrant(reply);
      if (status === 200 || status === 409 || status === 410) return;
      report({ type: 'error', code: reply.body.code ?? 'NO_RESPONSE', message: `${call}: status ${status}` });
      if (status !== 0 && status !== 503) this.#violation(`got ${status} for its ${call}`);
      if (time.nowNs() >= untilNs) return;
      await time.sleep(random.between(0, 100));
    }
  }

  #recordGrant(reply: Reply): void {
    if (this.#grant !== undefined) {
      if (reply.body.token !== this.#grant.body.token) this.#violation('got two fencing tokens');
      return;
    }
    this.#grant = reply;
    const { key, owner, call } = this.#line;
    const token = Number(reply.body.token);
    // Record the lease that the node really grants: the requested one plus a sixth of the time that the request waited.
    const lease = Math.ceil(this.#leaseMs * 1e6 + (reply.returnNs - call) / 6);
    this.#record({ token, return: reply.returnNs, result: 'ok', lease });
    this.#context.report({ type: 'hold', owner, key, token, mayEnd: validUntilNs(reply) });
  }

  #recordRefusal(replies: readonly Reply[]): void {
    const [first] = replies;
    if (replies.some(({ status }) => status !== 409) || this.#replies.release.some(({ body }) => body.released)) {
      this.#record({ until: this.#context.time.nowNs() });
      this.#record({ op: 'expire' });
    } else if (first === undefined) {
      this.#context.report({ type: 'drop', owner: this.#line.owner });
    } else {
      // After a wait has timed out, the holder in the response may be out of date. So record the cause `waiter`, which
      // makes the linearizability checker skip this refusal.
      const because = this.#waitMs > 0 ? 'waiter' : (first.body.because ?? 'holder');
      const cause = because === 'holder' ? { holder: first.body.holder?.metadata?.owner ?? null } : { because };
      this.#record({ call: first.sentNs, return: first.returnNs, result: 'fail', ...cause });
    }
  }

  #recordEnd(grant: Reply, replies: readonly Reply[]): void {
    const mayEndNs = Math.max(...[grant, ...replies].filter(({ status }) => status === 200).map(validUntilNs));
    const heldUntilNs = Math.min(mayEndNs, this.#releasedNs ?? Infinity);
    if (replies.some(({ status, returnNs }) => status === 410 && returnNs < heldUntilNs))
      this.#violation('got 410 while its lock was valid');

    const answered = this.#replies.release.filter(({ status }) => status === 200);
    if (this.#releasedNs !== undefined && !answered.some(({ body }) => body.released))
      this.#record({ op: 'release', call: this.#releasedNs });
    for (const { body, sentNs, returnNs } of answered)
      this.#record({ op: 'release', call: sentNs, return: returnNs, result: body.released === true ? 'ok' : 'fail' });

    const nowNs = this.#context.time.nowNs();
    const mayBeExtended = replies.some(({ status }) => status === 0 || status === 503);
    const latest = Math.ceil(nowNs + (mayBeExtended ? UNANSWERED_NS : (this.#leaseMs + this.#waitMs / 6) * 1e6));
    this.#record({ op: 'expire', call: mayEndNs, latest });
  }

  #record(fields: Partial<HistoryLine>): void {
    this.#context.report({ type: 'line', line: { ...this.#line, ...fields } });
  }

  #violation(what: string): void {
    const { owner, key } = this.#line;
    this.#context.report({ type: 'violation', check: 'HTTP', what: `${owner} (${key}) ${what}` });
  }
}

function validUntilNs({ sentNs, body }: Reply): number {
  return sentNs + (body.validMs ?? 0) * 1e6;
}
