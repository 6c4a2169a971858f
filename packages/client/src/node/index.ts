/** `@lockd/client/node`: what the SDK shares with the server and the CLI, and only Node.js can run. */
export { readSecrets, type SecretTls, secretTls } from './secret.ts';
