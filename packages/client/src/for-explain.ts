/** `@lockd/client/for-explain`: unpublished like `internal.ts`, which the dashboard cannot load in a browser. */

export { tickRetentionMs } from './protocol/tick-retention.ts';
