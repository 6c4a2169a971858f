/** `lockd/redis`: lets unchanged Redis lock libraries use lockd (docs/guides/migrating.md). */
export * from '@lockd/client/redis';
