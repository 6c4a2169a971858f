/** `lockd/client`: the same copy of the SDK that lockd itself uses. */
export * from '@lockd/client';
