import type { End, NodeTimeline, TimelineData } from '../timeline-format.ts';

export type Grouping = 'client' | 'key';

/** A lock request on the timeline, from its call until it was refused or its grant ended. */
export interface Operation {
  readonly client: number;
  readonly key: number;
  readonly fromMs: number;
  readonly toMs: number;
  readonly grant?: { readonly atMs: number; readonly token: number; readonly end: End; readonly color: number };
  readonly isUnknown?: boolean;
  /** Overlapping operations of one row are drawn in different lanes. */
  lane: number;
}

export interface OperationsRow {
  readonly kind: 'operations';
  /** Sorted by `fromMs`. */
  readonly operations: readonly Operation[];
  readonly laneHeight: number;
  readonly longestMs: number;
}

export type Row = { readonly label: string; readonly height: number } & (
  | { readonly kind: 'rate' }
  | { readonly kind: 'faults'; readonly track: string }
  | { readonly kind: 'node'; readonly node: NodeTimeline }
  | OperationsRow
);

interface Group {
  readonly label: string;
  readonly operations: Operation[];
}

/** The rows of the timeline, from top to bottom. When grouping by key, `firstKey` comes before the other keys. */
export function buildRows(data: TimelineData, grouping: Grouping, firstKey: string): Row[] {
  const tracks = ['server', 'client'].filter((track) => data.faults.some((fault) => fault.track === track));
  const groups = groupOperations(data, grouping);
  const ordered =
    grouping === 'client'
      ? mergeSuccessors(groups)
      : groups.sort((a, b) => Number(b.label === firstKey) - Number(a.label === firstKey));
  return [
    { kind: 'rate', label: 'operations / s', height: 40 },
    ...tracks.map(
      (track): Row => ({
        kind: 'faults',
        track,
        label: track === 'server' ? 'node faults' : 'client faults',
        height: 22,
      }),
    ),
    ...data.nodes.map((node): Row => ({ kind: 'node', node, label: node.name, height: 22 })),
    ...ordered.map(operationsRow),
  ];
}

/** The operations of a row that overlap a time range. */
export function operationsBetween({ operations, longestMs }: OperationsRow, fromMs: number, toMs: number): Operation[] {
  const candidates = operations.slice(firstFrom(operations, fromMs - longestMs), firstFrom(operations, toMs));
  return candidates.filter((operation) => operation.toMs >= fromMs);
}

/** Binary search for the first operation that starts at `ms` or later. */
function firstFrom(operations: readonly Operation[], ms: number): number {
  let low = 0;
  let high = operations.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((operations[middle] as Operation).fromMs < ms) low = middle + 1;
    else high = middle;
  }
  return low;
}

function groupOperations(data: TimelineData, grouping: Grouping): Group[] {
  const groups = (grouping === 'client' ? data.clients : data.keys).map((label): Group => ({ label, operations: [] }));
  const add = (operation: Operation): void => void groups[operation[grouping]]?.operations.push(operation);
  for (const [client, key, fromMs, atMs, toMs, token, end] of data.holds) {
    add({ client, key, fromMs, toMs, lane: 0, grant: { atMs, token, end, color: grouping === 'key' ? client : key } });
  }
  for (const [client, key, fromMs, toMs, isUnknown] of data.refusals) {
    add({ client, key, fromMs, toMs, lane: 0, isUnknown });
  }
  return groups
    .filter(({ operations }) => operations.length > 0)
    .sort((a, b) => a.label.localeCompare(b.label, 'en', { numeric: true }));
}

/**
 * Merges the rows of clients whose lifetimes do not overlap, so that a killed client and its replacement share a row.
 */
function mergeSuccessors(groups: readonly Group[]): Group[] {
  const rows: { groups: Group[]; toMs: number }[] = [];
  for (const group of groups) {
    const fromMs = group.operations.reduce((first, { fromMs }) => Math.min(first, fromMs), Infinity);
    const toMs = group.operations.reduce((last, { toMs }) => Math.max(last, toMs), -Infinity);
    const row = rows.find((candidate) => candidate.toMs <= fromMs);
    if (row === undefined) {
      rows.push({ groups: [group], toMs });
    } else {
      row.groups.push(group);
      row.toMs = toMs;
    }
  }
  return rows.map((row) => {
    const labels = row.groups.map(({ label }) => label);
    return {
      label: labels.length > 2 ? `${labels[0]} … ${labels.at(-1)}` : labels.join(', '),
      operations: row.groups.flatMap(({ operations }) => operations),
    };
  });
}

function operationsRow({ label, operations }: Group): Row {
  operations.sort((a, b) => a.fromMs - b.fromMs);
  const busyUntilMs: number[] = [];
  let longestMs = 0;
  for (const operation of operations) {
    const free = busyUntilMs.findIndex((untilMs) => untilMs <= operation.fromMs);
    operation.lane = free < 0 ? busyUntilMs.length : free;
    busyUntilMs[operation.lane] = operation.toMs;
    longestMs = Math.max(longestMs, operation.toMs - operation.fromMs);
  }
  const laneHeight = Math.max(3, Math.min(9, Math.floor(96 / busyUntilMs.length)));
  const height = Math.max(20, busyUntilMs.length * laneHeight + 8);
  return { kind: 'operations', label, height, operations, laneHeight, longestMs };
}
