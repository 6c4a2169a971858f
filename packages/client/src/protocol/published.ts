/** The published `@lockd/client/protocol`: the types of the wire messages. See PROTOCOL.md. */

export type { Condition, ConditionCode, CredentialUsage } from './conditions.ts';
export type { ErrorCode, Outcome } from './error-codes.ts';
export type * from './messages.ts';
export type * from './reports.ts';
export type { ScheduleCounts, ScheduleInfo, SchedulePage, ScheduleRun, TickOutcome } from './schedule-list.ts';
export type * from './search.ts';
