import { connect, type LockClient } from '@lockd/client';
import { freePorts, until } from '@lockd/testkit';
import { LockNode } from '../../src/node/lock-node.ts';

/** Runs the node `n1`, which is the only member in `dataDir`, for as long as `use` runs. */
export async function withOnlyNode(
  dataDir: string,
  use: (client: LockClient, node: LockNode) => Promise<void>,
): Promise<void> {
  const [port = 0] = await freePorts(1);
  const node = await LockNode.start({
    name: 'n1',
    dataDir,
    // Otherwise the node would first search for its original at the address that the directory has recorded.
    moved: true,
    listenClient: { host: '127.0.0.1', port: 0 },
    listenPeer: { host: '127.0.0.1', port },
    initialCluster: new Map([['n1', `127.0.0.1:${port}`]]),
    electionTimeoutMs: 300,
    heartbeatMs: 50,
  });
  let client: LockClient | undefined;
  try {
    await until('it serves', () => node.isServing);
    client = await connect({ endpoints: [node.clientUrl] });
    await use(client, node);
  } finally {
    await client?.close({ force: true });
    await node.stop();
  }
}
