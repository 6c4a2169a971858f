import type { Configuration } from '../core/configuration.ts';
import { configurationEntry, decodeConfiguration } from '../core/configuration-codec.ts';
import { ENTRY_KIND, type EntryRun, runOf } from '../core/entry-run.ts';
import { FIRST_FORMAT } from '../core/format-entry.ts';
import { type LogIndex, type NodeId, term } from '../core/ids.ts';
import { NO_MEMBERS } from '../core/membership.ts';
import type { HardState } from '../core/ready.ts';
import { digestOf } from '../log/digest.ts';
import { writeBeginning } from '../log/log-beginning.ts';
import type { LogStorage, Recovered } from '../log/storage.ts';
import type { StateMachine } from '../node/state-machine.ts';

/**
 * The starting point of a new cluster's log. One initial member chooses it and all others adopt it, because two
 * starting points would be two different logs.
 */
export interface Beginning {
  readonly clusterId: string;
  readonly index: LogIndex;
}

/** Returns a hash of the initial members' names, regardless of their order. Undefined for an empty list. */
export function bootstrapHash(initialCluster: readonly NodeId[]): string | undefined {
  if (initialCluster.length === 0) return undefined;
  return Buffer.from(digestOf(Buffer.from(JSON.stringify([...initialCluster].sort())))).toString('hex');
}

/**
 * Bootstraps an empty storage with a new cluster's initial snapshot. Resolves to the state that recovery would find
 * there. Nodes that pass the same `Beginning` get identical logs.
 */
export async function foundAt(
  { clusterId, index }: Beginning,
  voters: readonly NodeId[],
  empty: Recovered,
  { storage, stateMachine }: { readonly storage: LogStorage; readonly stateMachine: StateMachine },
): Promise<Recovered> {
  const beginning = {
    clusterId,
    family: undefined,
    index,
    // Leaders are elected only from term 2 on, so term 1 marks a log that no leader has written to yet.
    term: term(1),
    configuration: { ...NO_MEMBERS, voters },
    format: FIRST_FORMAT,
    state: stateMachine.beginSnapshot(),
  };
  const { snapshot, hardState } = await writeBeginning(storage, beginning, empty.instanceId);
  return { ...empty, isEmpty: false, hardState, snapshot };
}

/** Bootstraps an empty storage with the initial configuration as entry 1, instead of a snapshot as in `foundAt`. */
export async function foundAtEntry1(
  voters: readonly NodeId[],
  empty: Recovered,
  storage: LogStorage,
): Promise<Recovered> {
  const configuration = { ...NO_MEMBERS, voters };
  const { run, hardState } = bootstrapState(configuration);
  await storage.bootstrap(configuration);
  return { ...empty, isEmpty: false, hardState, runs: [run] };
}

/** The configuration of a new cluster as entry 1 of term 1, committed by definition. */
export function bootstrapState(configuration: Configuration): {
  readonly run: EntryRun;
  readonly hardState: HardState;
} {
  const run = runOf(1, term(1), [configurationEntry(configuration)]);
  return { run, hardState: { term: run.term, votedFor: undefined, commitIndex: run.lastIndex } };
}

/** Returns the configuration with which a log begins, or undefined if the log does not begin at entry 1. */
export function bootstrapConfiguration(first: EntryRun | undefined): Configuration | undefined {
  if (first === undefined || first.firstIndex !== 1 || first.kindOf(first.firstIndex) !== ENTRY_KIND.configuration)
    return undefined;
  return decodeConfiguration(first.entry(first.firstIndex).subarray(1));
}
