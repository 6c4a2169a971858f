/**
 * `lockd/fencing`: checks fencing tokens in a SQL database, to reject writes from former lock holders
 * (docs/guides/fencing.md).
 */
export * from '@lockd/client/fencing';
