// A storage that keeps the hard state by itself, as written for 0.14.0. Never edit this file to make the check pass.
import type { HardState, LogIndex, NodeId, Term } from '@lockd/raft';
import type { LogStorage, Recovered } from '@lockd/raft/node';

declare const rest: Omit<LogStorage, 'recover' | 'persist'>;
declare const log: Omit<Recovered, 'hardState'>;
declare let row: [Term, NodeId | undefined, LogIndex];

export const storage: LogStorage = {
  ...rest,
  async recover() {
    const hardState: HardState = { term: row[0], votedFor: row[1], commitIndex: row[2] };
    return { ...log, hardState };
  },
  async persist({ hardState }) {
    if (hardState !== undefined) row = [hardState.term, hardState.votedFor, hardState.commitIndex];
  },
};
