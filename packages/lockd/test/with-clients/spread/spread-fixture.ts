import type { HeldLock, LockClient, Spread, SpreadOptions } from '@lockd/client';
import type { TestCluster, TestConnectOptions } from 'lockd/testing';
import { assert, expect, onTestFinished } from 'vitest';
import { range } from '../each/each-fixture.ts';
import { setUp } from '../schedule/schedule-fixture.ts';

export function aborted({ signal }: Pick<HeldLock, 'signal'>): Promise<void> {
  return new Promise((resolve) => (signal.aborted ? resolve() : signal.addEventListener('abort', () => resolve())));
}

export interface MemberOptions extends Partial<SpreadOptions<number>> {
  readonly work?: (id: number, term: HeldLock, locks: LockClient) => unknown;
  readonly client?: TestConnectOptions;
}

interface Member {
  readonly locks: LockClient;
  readonly spread: Spread<number>;
}

/** Instances that spread `sync`, observed through their functions. Fails the test if an item ever has two owners. */
class Fleet {
  list: number[];
  /** The running functions. */
  readonly owners = new Map<number, { readonly name: string; readonly term: HeldLock }>();
  readonly errors: { readonly name: string; readonly id: number | undefined; readonly error: unknown }[] = [];
  /** The ID of each item that has started. */
  readonly starts: number[] = [];
  readonly #cluster: TestCluster;
  readonly #connect: TestCluster['connect'];
  readonly #members = new Map<string, Member>();
  readonly #tokens = new Map<number, number>();
  readonly #overlaps: number[] = [];

  constructor(cluster: TestCluster, connect: TestCluster['connect'], count: number) {
    this.#cluster = cluster;
    this.#connect = connect;
    this.list = range(count);
    onTestFinished(() => assert.deepEqual(this.#overlaps, [], 'these items have had two owners'));
  }

  /** Starts an instance for each letter. */
  async start(names: string, { work = (_, term) => aborted(term), client, ...options }: MemberOptions = {}) {
    for (const name of names) {
      const locks = await this.#connect(client);
      const onError = (error: unknown, id: number | undefined) => this.errors.push({ name, id, error });
      const spread = locks.spread('sync', { items: () => this.list, onError, ...options }, async (id, term) => {
        if (this.owners.get(id)?.term.held === true || term.token <= (this.#tokens.get(id) ?? 0))
          this.#overlaps.push(id);
        const owner = { name, term };
        this.starts.push(id);
        this.#tokens.set(id, term.token);
        this.owners.set(id, owner);
        try {
          await work(id, term, locks);
        } finally {
          if (this.owners.get(id) === owner) this.owners.delete(id);
        }
      });
      this.#members.set(name, { locks, spread });
    }
  }

  member(name: string): Member {
    return this.#members.get(name) as Member;
  }

  close(name: string): Promise<void> {
    return this.#cluster.advanceUntil(this.member(name).locks.close({ drain: '8s' }));
  }

  crash(name: string): void {
    for (const [id, owner] of this.owners) if (owner.name === name) this.owners.delete(id);
    void this.#cluster.crash(this.member(name).locks);
  }

  /** The number of running functions of each instance that has any. */
  get shares(): Record<string, number> {
    const groups = Map.groupBy(this.owners.values(), ({ name }) => name);
    return Object.fromEntries(Array.from(groups, ([name, { length }]) => [name, length]));
  }

  get running(): number[] {
    return [...this.owners.keys()].sort((a, b) => a - b);
  }

  /** Advances the clock, and returns the items that have started meanwhile. */
  async startsIn(duration: string): Promise<number[]> {
    const count = this.starts.length;
    await this.#cluster.advance(duration as `${number}s`);
    return this.starts.slice(count);
  }
}

export async function open(count = 12, tap?: Parameters<typeof setUp>[1]) {
  const scene = await setUp(undefined, tap);
  return { ...scene, fleet: new Fleet(scene.cluster, scene.connect, count) };
}

/** Three instances `a`, `b` and `c` with four items each. */
export async function balanced(options?: MemberOptions) {
  const scene = await open();
  await scene.fleet.start('abc', options);
  await scene.cluster.advance('35s');
  expect(scene.fleet.shares).toEqual({ a: 4, b: 4, c: 4 });
  return scene;
}
