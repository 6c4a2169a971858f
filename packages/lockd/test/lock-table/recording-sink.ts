import type { TableSink } from '../../src/lock-table/state/sink.ts';

export type Call = readonly [name: keyof TableSink, ...args: readonly unknown[]];

/** A `TableSink` that records every event of the lock table. */
export interface RecordingSink extends TableSink {
  /** The calls since the last `take`. */
  take(): Call[];
}

const METHODS: readonly (keyof TableSink)[] = [
  'sessionOpened',
  'openRefused',
  'sessionAttached',
  'attachRefused',
  'sessionDetached',
  'sessionEnded',
  'answered',
  'refused',
  'granted',
  'waiting',
  'ended',
  'wanted',
  'keyedAnswered',
  'keyedExtended',
  'deadlineStarted',
  'deadlineEnded',
  'workLeft',
];

export function recordingSink(): RecordingSink {
  let calls: Call[] = [];
  const record =
    (name: keyof TableSink) =>
    (...args: unknown[]) => {
      calls.push([name, ...(name === 'ended' && args[3] === undefined ? args.slice(0, 3) : args)]);
    };
  const methods = Object.fromEntries(METHODS.map((name) => [name, record(name)])) as unknown as TableSink;
  return {
    ...methods,
    // `sessionHeard` is not recorded, because it is not a response to a client. The lease tests cover it.
    sessionHeard() {},
    take() {
      const taken = calls;
      calls = [];
      return taken;
    },
  };
}
