import { embed } from 'lockd';

/** @returns {Promise<import('lockd').EmbeddedClient>} */
export function getLocks() {
  globalThis.locks ??= embed({
    peers: process.env.LOCKD_PEERS,
    secret: process.env.LOCKD_SECRET,
    minVoters: 3,
    port: process.env.LOCKS_PORT,
    dataDir: process.env.LOCKD_DATA_DIR,
  });
  return globalThis.locks;
}
