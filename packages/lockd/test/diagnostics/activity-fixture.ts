import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeId } from '@lockd/raft';
import { onTestFinished } from 'vitest';
import { Activity } from '../../src/diagnostics/activity.ts';
import { ClusterHistory } from '../../src/diagnostics/cluster-history.ts';
import type { HistoryQuery, HistoryStore } from '../../src/diagnostics/history-lines.ts';
import { type Command, OP } from '../../src/lock-table/commands/definitions.ts';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { SILENT_SINK } from '../../src/lock-table/state/state.ts';
import type { Clock } from '../../src/support/clock.ts';
import { silentLogger } from '../../src/support/log.ts';
import { options, tableAt } from '../lock-table/table-fixture.ts';

export const START_MS = 1_800_000_000_000;

export function directory(): string {
  const path = mkdtempSync(join(tmpdir(), 'lockd-history-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  return path;
}

/** Creates a lock table with its history recorder and one session, on a fake clock. */
export function setUp(store?: HistoryStore, startMs = 0, level = LATEST_LEVEL) {
  let nowMs = startMs;
  const clock: Clock = {
    nowMs: () => nowMs,
    wallMs: () => START_MS + nowMs,
    after: () => () => {},
    endOfTurn: () => {},
  };
  const table = tableAt(level);
  const activity = new Activity({
    clock,
    log: silentLogger,
    table,
    electionTimeoutMs: 1e9,
    store,
    peerPolls: () => [],
  });
  const sink = {
    ...SILENT_SINK,
    holdBegan: activity.holdBegan.bind(activity),
    holdEnded: activity.holdEnded.bind(activity),
    modeChanging: activity.history.modeChanging.bind(activity.history),
    sessionExpiring: activity.history.sessionExpiring.bind(activity.history),
    waitEnded: activity.waitEnded.bind(activity),
    redisExtended: activity.polls.extended.bind(activity.polls),
    redisRefused: activity.polls.refused.bind(activity.polls),
  };
  const apply = (command: Command): number => {
    const index = table.index + 1;
    activity.onApply(index, index, nowMs);
    table.apply(command, index, 1, sink);
    return index;
  };
  const peers = { sendApp: () => false };
  const histories = new ClusterHistory({ self: nodeId('n1'), clock, own: activity.history, peers });
  const history = (name: string, limit = 200, more: Partial<HistoryQuery> = {}) =>
    histories.collect([], { name, since: 0, until: 2 * START_MS, limit, ...more });
  activity.times.isLive = true;
  activity.history.tick(nowMs, 0, false);
  const session = apply([OP.open, 'nonce', 15_000, table.index, 0, []]);
  let seq = 0;
  return {
    activity,
    history,
    table,
    apply,
    /** Opens another session. Its `send` and `acquire` return the operation's sequence number. */
    open: (credential?: string, flags = 0) => {
      const head = [OP.open, `nonce ${table.index}`, 15_000, table.index, flags, []] as const;
      const id = apply(credential === undefined ? head : [...head, ['credential', credential]]);
      let last = 0;
      const send = (op: number, ...fields: unknown[]): number => {
        apply([op, id, 1, ++last, last - 1, ...fields] as unknown as Command);
        return last;
      };
      const acquire = (name: string, given: Parameters<typeof options>[0] = {}) =>
        send(OP.acquire, name, 60_000, 0, options(given));
      return { session: id, send, acquire };
    },
    acquire: (name: string, waitMs = 60_000): number => {
      apply([OP.acquire, session, 1, ++seq, seq - 1, name, waitMs]);
      return seq;
    },
    release: (handle: number) => apply([OP.release, session, 1, ++seq, seq - 1, handle]),
    /** Advances time, and waits for pending history writes. */
    pass: async (ms: number): Promise<void> => {
      nowMs += ms;
      activity.history.tick(nowMs, 0, false);
      await history('', 0);
    },
  };
}
