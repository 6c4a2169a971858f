// What a whole application has beside work.cjs: queue workers, and a batch that another instance can finish.
const { setTimeout: sleep } = require('node:timers/promises');
const work = require('./work.cjs');

/** A queue's worker. It fetches short messages until `close()`, which waits for them and for one slow message. */
class Worker {
  isClosing = false;
  #fetching = this.#fetch();
  #beforeLastLock;

  constructor(beforeLastLock) {
    this.#beforeLastLock = beforeLastLock;
  }

  async #fetch() {
    await work.batchStarted;
    while (!this.isClosing) {
      work.report(`queue-${await work.takeLock(work.query)}`);
      await sleep(50);
    }
  }

  async close() {
    this.isClosing = true;
    await this.#beforeLastLock?.();
    await work.outlastDisconnects();
    work.report(`slow-message-${await work.takeLock(work.query)}`);
    await this.#fetching;
  }
}

/** The key makes all ticks share one list. */
function scheduleBatch(locks, item) {
  locks.schedule('billing', '* * * * * *', async ({ each }) => {
    await each('charge', Array(30).keys(), { id: String, key: 'all', keep: '1d', concurrency: 10 }, item);
    work.report('batch-finished');
  });
}

module.exports = { scheduleBatch, Worker };
