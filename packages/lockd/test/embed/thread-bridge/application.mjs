// An application with an embedded node. Its arguments are the URLs of `lockd` and `lockd/client`. Its parent sends it a
// configuration, and then commands.
const [lockd, sdk] = process.argv.slice(2);
const { createNode } = await import(lockd);
const { connect } = await import(sdk);

/**
 * How long `block` blocks the event loop. It is the shortest session TTL that the cluster allows: four election
 * timeouts.
 */
const BLOCKED_MS = 14_000;

const configuration = await new Promise((resolve) => {
  process.once('message', resolve);
});
const node = await createNode(configuration);
const transport = node.localTransport();

const commands = {
  /** Holds two locks while it blocks the event loop, and reports their state immediately afterwards. */
  async block() {
    const [brief, patient] = await Promise.all(
      [BLOCKED_MS, '5m'].map((sessionTtl) => connect({ transport, sessionTtl })),
    );
    const locks = [await brief.acquire('brief'), await patient.acquire('patient')];
    process.send('blocked');
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, BLOCKED_MS + 200);
    process.send(locks.map(({ held, signal }) => ({ held, aborted: signal.aborted })));
  },

  /** Lets the process exit by itself. */
  async end() {
    const client = await connect({ transport });
    await client.withLock('name', () => {});
    await client.close();
    process.disconnect();
  },

  async stop() {
    await commands.end();
    await node.stop();
  },

  /** Exits while writes are in progress. */
  async exit() {
    const client = await connect({ transport });
    let cycles = 0;
    const work = async (name) => {
      for (;;) {
        await client.withLock(name, () => {});
        if (++cycles === 200) process.exit(7);
      }
    };
    for (let worker = 0; worker < 64; worker++) void work(`name ${worker}`);
  },
};

process.on('message', (command) => commands[command]());
process.send('ready');
