// An application that the test controls over IPC. Its arguments are the way to load lockd, and the options of `embed`.
const [format, json] = process.argv.slice(2);
const options = JSON.parse(json);
let lockd;
let locks;
let held;

const calls = {
  async load() {
    lockd = format === 'ESM' ? await import('lockd') : require('lockd');
    return Object.keys(require.cache).some((file) => file.endsWith('all.cjs')) ? 'CommonJS' : 'ESM';
  },
  async embed() {
    locks = await lockd.embed(options);
  },
  async createNode(thread) {
    const address = { host: '127.0.0.1', port: 0 };
    const initialCluster = new Map([['n1', '127.0.0.1:0']]);
    const node = { name: 'n1', dataDir: options.dataDir, listenClient: address, listenPeer: address, initialCluster };
    await (await lockd.createNode(node, { thread })).stop();
  },
  async hold(name) {
    held = await locks.acquire(name, { wait: '60s' });
  },
  holds: () => !held.signal.aborted,
  lock: (name, wait = '60s') => locks.withLock(name, { wait }, () => true),
  isFree: async (name) => (await locks.tryLock(name)) !== undefined,
  init: () => locks.cluster.init(),
  status: () => locks.cluster.status(),
};

async function answer([name, ...args]) {
  try {
    process.send({ value: await calls[name](...args) });
  } catch (error) {
    process.send({ error: `${error.name}: ${error.message}` });
  }
}

process.on('message', (call) => void answer(call));
process.on('disconnect', () => process.exit());
