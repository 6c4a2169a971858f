/**
 * `@lockd/client/node`: what the SDK shares with the server and the CLI, and only Node.js can run.
 *
 * @internal This entry point gets no new exports. See docs/operate/stability.md.
 * @packageDocumentation
 */

export type { EmbedHooks } from '../api/lock-client.ts';
export { OUTER_CALL, type OuterCall } from '../api/options/option-names.ts';
export { DIRECT, EMBEDDING, type Embedding, MAY_MOVE } from '../connection/transport.ts';
export { keptContext } from '../time/context.ts';
export { directRequest, directSocket, directWebSocket } from './direct.ts';
export { addressesOf } from './dns.ts';
export { readSecrets, type SecretTls, secretTls, takesSecretVariable, withSecureContext } from './secret.ts';
