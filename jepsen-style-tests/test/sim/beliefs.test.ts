import { type Command, MODE, OP } from 'lockd/service';
import { describe, expect, test } from 'vitest';
import { Beliefs } from '../../src/sim/service/beliefs.ts';
import { type KnownRequest, knownRequest } from '../../src/sim/service/known-request.ts';

type Acquire = Parameters<typeof knownRequest>[0];
type Options = Extract<Command, readonly [typeof OP.acquireAll, ...unknown[]]>[8];
type Parts = ConstructorParameters<typeof Beliefs>;

const SECOND_US = 1_000_000;
const EXCLUSIVE: Options = [MODE.exclusive, 0, 0, 0, 0, [], [], [], 0, ''];
const SHARED: Options = [MODE.shared, 0, 0, 0, 0, [], [], [], 0, ''];
const STEAL: Options = [MODE.exclusive, 0, 0, 0, 0, [], [], [], 1, ''];

function permits(limit: number, count: number): Options {
  return [MODE.permit, limit, 0, 0, 0, [], [], [], 0, '', 0, count, 0];
}

function asking(stealAfterMs: number): Options {
  return [MODE.exclusive, 0, 0, 0, 0, [], [], [], 1, '', 0, 1, stealAfterMs];
}

/** A hand-written history: the requests in the log, and the locks that their clients consider held. */
class History {
  readonly #requests: KnownRequest[] = [];
  readonly #believed: { readonly owner: string; readonly lock: object }[] = [];
  readonly #world = { nowUs: 0 };
  readonly #truth = {
    index: 0,
    request: (session: number, handle: number) =>
      this.#requests.find((request) => request.session === session && request.handle === handle),
  };
  readonly #beliefs: Beliefs;

  constructor() {
    const client = { host: 'c1', beliefs: this.#believed, hasRunFreelyForUs: () => false };
    this.#beliefs = new Beliefs(
      this.#world as Parts[0],
      { ttlMs: 2000, driftPpm: 0 } as Parts[1],
      () => [client] as unknown as ReturnType<Parts[2]>,
      () => this.#truth,
    );
  }

  /** Adds a request by `session` for the locks `names` to the log, and returns the request. */
  asks(session: number, names: readonly string[], options: Options): KnownRequest {
    this.#truth.index += 1;
    const command = [OP.acquireAll, session, 1, 1, 0, names, 1000, 0, options] as unknown as Acquire;
    const request = knownRequest(command, this.#truth.index, 1);
    this.#requests.push(request);
    if (request.stealAfterMs > 0) this.#beliefs.asksHolders(request);
    return request;
  }

  /** Grants the request in the log. Its client considers the lock held until `held` is set to false. */
  grants(request: KnownRequest, slots: readonly number[] = []): { held: boolean } {
    this.#truth.index += 1;
    Object.assign(request, { state: 'granted', grantedAt: this.#truth.index, slots });
    this.#beliefs.granted(request);
    const { session, handle, names } = request;
    const lock = { session, handle, held: true, name: names[0], token: 1, remaining: 1, state: 'held' };
    this.#believed.push({ owner: `client ${session}`, lock });
    return lock;
  }

  after(us: number): void {
    this.#world.nowUs += us;
  }
}

describe('the checker of client-side lock state', () => {
  test('the simulator’s safety checker detects a shared grant while another client holds the lock exclusively', () => {
    const history = new History();
    history.grants(history.asks(1, ['a', 'b'], EXCLUSIVE));
    expect(() => history.grants(history.asks(2, ['b'], SHARED))).toThrow('b is granted to session 2');
  });

  test('after one lock of an acquireAll() is stolen, the simulator’s safety checker detects a conflicting grant of its other lock', () => {
    const history = new History();
    const robbed = history.asks(1, ['a', 'b'], EXCLUSIVE);
    history.grants(robbed);
    robbed.stolen = ['a'];
    history.grants(history.asks(2, ['a'], STEAL));
    expect(() => history.grants(history.asks(3, ['b'], EXCLUSIVE))).toThrow('b is granted to session 3');
  });

  test('the simulator’s safety checker detects more semaphore permits in use than the lowest limit of any holder allows', () => {
    const history = new History();
    history.grants(history.asks(1, ['a'], permits(2, 1)), [1]);
    history.grants(history.asks(2, ['a'], permits(4, 1)), [2]);
    expect(() => history.grants(history.asks(3, ['a'], permits(4, 2)), [3, 4])).toThrow('4 permits of a are in use');
  });

  test('the simulator’s safety checker detects two holders of the same semaphore slot', () => {
    const history = new History();
    history.grants(history.asks(1, ['a'], permits(3, 2)), [1, 2]);
    expect(() => history.grants(history.asks(2, ['a'], permits(3, 1)), [2])).toThrow('a is granted to session 2');
  });

  test('the simulator’s safety checker detects a lock that is stolen before the holder’s notice period has passed', () => {
    const history = new History();
    history.grants(history.asks(1, ['a'], EXCLUSIVE));
    const thief = history.asks(2, ['a'], asking(2000));
    history.after(SECOND_US);
    expect(() => history.grants(thief)).toThrow('a is taken from client 1 1000 ms after it was asked for');
  });

  test('the simulator’s safety checker fails if a steal with a notice period takes a lock that was granted after the steal was requested', () => {
    const history = new History();
    const thief = history.asks(2, ['a'], asking(2000));
    history.grants(history.asks(1, ['a'], EXCLUSIVE));
    history.after(3 * SECOND_US);
    expect(() => history.grants(thief)).toThrow('who got it after the thief had asked');
  });

  test('the simulator’s safety checker detects a client that still considers its lock held over 30 s after it was stolen', () => {
    const history = new History();
    const robbed = history.asks(1, ['a'], EXCLUSIVE);
    history.grants(robbed);
    robbed.stolen = ['a'];
    history.grants(history.asks(2, ['a'], STEAL)).held = false;
    history.grants(history.asks(3, ['a'], SHARED)).held = false;
    history.after(31 * SECOND_US);
    expect(() => history.grants(history.asks(4, ['a'], SHARED))).toThrow('31 s after it was stolen');
  });
});
