// A storage that keeps `HardState.admission`, as written for 0.15.0. Never edit this file to make the check pass.
import type { HardState, LogIndex, Term } from '@lockd/raft';

export function rowOf({ admission }: HardState): [LogIndex, Term] | null {
  return admission === undefined ? null : [admission.index, admission.term];
}

export function withAdmission(state: HardState, row: [LogIndex, Term] | null): HardState {
  return row === null ? state : { ...state, admission: { index: row[0], term: row[1] } };
}
