import type { ConnectOptions, DriverSpec, LockDriver } from './driver.ts';
import { ZooKeeperConnection, ZooKeeperError } from './zookeeper-connection.ts';
import { CREATE_FLAGS, ERROR } from './zookeeper-wire.ts';

const ROOT = '/lockd-bench';

/**
 * Connects a driver that speaks ZooKeeper's wire protocol.
 *
 * Uncontended: creates an ephemeral znode and deletes it, which takes two writes and no reads.
 *
 * Contended: follows the lock recipe in ZooKeeper's documentation. It creates an ephemeral sequential znode, lists the
 * siblings, and watches the preceding znode.
 */
export async function connectZooKeeper(spec: DriverSpec, options: ConnectOptions): Promise<LockDriver> {
  const connections = Array.from(
    { length: options.connections },
    () => new ZooKeeperConnection(spec.endpoints, options.ttlMs),
  );
  const connectionOf = (worker: number): ZooKeeperConnection =>
    connections[worker % connections.length] as ZooKeeperConnection;
  const createParent = async (path: string): Promise<void> => {
    try {
      await connectionOf(0).create(path, CREATE_FLAGS.persistent);
    } catch (error) {
      if (!(error instanceof ZooKeeperError && error.code === ERROR.nodeExists)) throw error;
    }
  };
  await createParent(ROOT);
  // Uses each connection once, so that the first measured request does not have to open it.
  await Promise.all(connections.map((connection) => connection.children('/')));

  const parents = new Map<string, Promise<void>>();
  const waitInQueue = async (worker: number, name: string): Promise<string> => {
    const connection = connectionOf(worker);
    const parent = nodeFor(name);
    let created = parents.get(name);
    if (created === undefined) {
      created = createParent(parent);
      parents.set(name, created);
    }
    await created;
    const own = await connection.create(`${parent}/n-`, CREATE_FLAGS.ephemeralSequential);
    const ownName = own.slice(parent.length + 1);
    for (;;) {
      const before = (await connection.children(parent)).filter((child) => child < ownName).sort();
      const predecessor = before.at(-1);
      if (predecessor === undefined) return own;
      await connection.gone(`${parent}/${predecessor}`);
    }
  };
  const driver: LockDriver<string> = {
    acquire:
      options.usage === 'contended'
        ? waitInQueue
        : (worker, name) => connectionOf(worker).create(nodeFor(name), CREATE_FLAGS.ephemeral),
    release: (worker, path) => connectionOf(worker).delete(path),
    async close() {
      await Promise.all(connections.map((connection) => connection.close()));
    },
  };
  return driver;
}

function nodeFor(name: string): string {
  return `${ROOT}/${name.replaceAll('/', '-')}`;
}
