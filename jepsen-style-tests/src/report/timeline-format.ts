// The data format that the HTML report passes to its browser script. Operations are tuples, so that 100,000 of them
// stay compact. Times are milliseconds since the start of the run.

/** The ways in which a lock grant can end. */
export const END = { released: 0, lost: 1, abandoned: 2, expired: 3, stolen: 4 } as const;
export type End = (typeof END)[keyof typeof END];

/** One granted lock request. `client` and `key` are indexes into the `clients` and `keys` of `TimelineData`. */
export type Hold = readonly [
  client: number,
  key: number,
  callMs: number,
  grantMs: number,
  endMs: number,
  token: number,
  end: End,
];

/** A request that was not granted, or whose outcome is unknown. */
export type Refusal = readonly [client: number, key: number, callMs: number, endMs: number, isUnknown: boolean];

/** `role` is the one that the node reported, `silent` if it did not respond, or `away` if it was no member. */
export type RoleSpan = readonly [fromMs: number, toMs: number, role: string, term: number];

export interface NodeTimeline {
  readonly name: string;
  readonly roles: readonly RoleSpan[];
}

export interface TimelineData {
  readonly lengthMs: number;
  readonly keys: readonly string[];
  readonly clients: readonly string[];
  readonly holds: readonly Hold[];
  readonly refusals: readonly Refusal[];
  readonly nodes: readonly NodeTimeline[];
  readonly faults: readonly {
    readonly kind: string;
    readonly track: string;
    readonly target: string;
    readonly fromMs: number;
    readonly toMs: number;
    readonly worked: boolean;
    readonly evidence: string;
  }[];
  /** Completed operations in each second. */
  readonly rate: readonly number[];
}
