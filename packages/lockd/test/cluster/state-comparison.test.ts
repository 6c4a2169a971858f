import type { NodeId, ProposeResult, RaftStatus } from '@lockd/raft';
import { describe, expect, test } from 'vitest';
import { StateComparison } from '../../src/cluster/state-comparison.ts';
import { encodeCommand } from '../../src/lock-table/commands/command.ts';
import { type Command, OP } from '../../src/lock-table/commands/definitions.ts';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { LockTable } from '../../src/lock-table/lock-table.ts';
import { SILENT_SINK } from '../../src/lock-table/state/state.ts';
import { MetricsRegistry } from '../../src/metrics/registry.ts';
import type { StatePayload } from '../../src/peers/app-payload.ts';
import { silentLogger } from '../../src/support/log.ts';
import { FakeClock } from '../support/fake-clock.ts';

const NAMES = ['n1', 'n2', 'n3'] as NodeId[];
const INTERVAL_MS = 1000;

/** Three replicas that apply the same entries. n1 is the leader, and messages arrive immediately. */
class Replicas {
  readonly clock = new FakeClock();
  readonly differs: string[] = [];
  readonly tables = new Map(NAMES.map((name) => [name, new LockTable()]));
  readonly leaderMetrics = new MetricsRegistry();
  readonly comparisons: ReadonlyMap<NodeId, StateComparison>;
  #index = 1;

  constructor() {
    this.comparisons = new Map(
      NAMES.map((name) => [
        name,
        new StateComparison(
          {
            self: name,
            clock: this.clock,
            log: silentLogger,
            metrics: name === 'n1' ? this.leaderMetrics : new MetricsRegistry(),
            table: this.tables.get(name) as LockTable,
            driver: {
              status: () =>
                ({
                  role: name === 'n1' ? 'leader' : 'follower',
                  isReady: true,
                  leader: 'n1',
                  configuration: { voters: NAMES },
                }) as unknown as RaftStatus,
              propose: (bytes) => {
                this.#applyBytes(bytes.subarray(1));
                return { type: 'accepted' } as ProposeResult;
              },
              endDiffering: () => this.differs.push(name),
            },
            peers: {
              sendApp: (to, payload) => {
                const { type, index } = payload as StatePayload;
                const other = this.comparisons.get(to);
                if (type === 'state-sum') other?.onSum(name, index, (payload as { hash: string }).hash);
                else other?.onDiffers(index);
                return true;
              },
            },
          },
          INTERVAL_MS,
        ),
      ]),
    );
    for (const table of this.tables.values()) table.raiseLevel(LATEST_LEVEL, 1, 1);
  }

  apply(command: Command, names: readonly NodeId[] = NAMES): void {
    this.#index++;
    for (const name of names) this.tables.get(name)?.apply(command, this.#index, 1, SILENT_SINK);
  }

  /** Advances time until the leader has requested a comparison and all replicas have computed their hashes. */
  compare(): void {
    for (let round = 0; round < 20; round++) {
      for (const comparison of this.comparisons.values()) comparison.tick();
      this.clock.advance(INTERVAL_MS / 10);
    }
  }

  #applyBytes(bytes: Uint8Array): void {
    this.#index++;
    for (const table of this.tables.values()) table.applyEntry(bytes, this.#index, 1, SILENT_SINK);
  }
}

const open = (nonce: string): Command => [OP.open, nonce, 15_000, 0, 0, []];

describe('the comparison of state hashes', () => {
  test('the periodic comparison of state hashes stops no replica if all are equal, including one restored from a snapshot', () => {
    const replicas = new Replicas();
    for (let session = 0; session < 50; session++) replicas.apply(open(`s${session}`));
    const restored = replicas.tables.get('n2' as NodeId) as LockTable;
    const writer = restored.beginRestore();
    const reader = (replicas.tables.get('n3' as NodeId) as LockTable).beginSnapshot();
    for (let block = reader.next(); block !== undefined; block = reader.next()) writer.write(block);
    writer.finish();
    replicas.compare();
    expect(replicas.differs).toEqual([]);
    expect(replicas.leaderMetrics.render()).toMatch(/^lockd_states_equal_total [1-9]/m);
  });

  test("a follower whose state hash differs from the majority's is stopped, and the other replicas keep running", () => {
    const replicas = new Replicas();
    replicas.apply(open('everywhere'));
    replicas.apply(open('not at n3'), ['n1', 'n2'] as NodeId[]);
    replicas.compare();
    expect(new Set(replicas.differs)).toEqual(new Set(['n3']));
  });

  test("the leader is stopped if its state hash differs from the majority's", () => {
    const replicas = new Replicas();
    replicas.apply(open('only at n1'), ['n1'] as NodeId[]);
    replicas.compare();
    expect(new Set(replicas.differs)).toEqual(new Set(['n1']));
  });

  test('no replica is stopped if the state hashes differ and no majority agrees', () => {
    const replicas = new Replicas();
    for (const name of NAMES) replicas.apply(open(`only at ${name}`), [name]);
    replicas.compare();
    expect(replicas.differs).toEqual([]);
    expect(replicas.leaderMetrics.render()).toMatch(/^lockd_states_different_total [1-9]/m);
  });
});

describe('a command of a later cluster level', () => {
  test("a log command from a higher feature level than the cluster's has no effect, as on versions that do not support it", () => {
    const [old, later] = [new LockTable(), new LockTable()];
    old.applyEntry(encodeCommand([OP.compareState]), 2, 1, SILENT_SINK);
    later.skip(2, 1);
    expect(old.sum).toBeUndefined();
    expect(old.describe()).toEqual(later.describe());
  });
});
