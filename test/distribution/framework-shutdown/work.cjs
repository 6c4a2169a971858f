// What both applications share: a client, pools, a batch and request handlers. Each effect prints an event.
const events = require('node:events');
const { writeSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { embed } = require('lockd');

const settings = JSON.parse(process.argv[2]);
/** Longer than any test, so that a shutdown which waits for a limit fails. */
const NEVER_MS = 3_600_000;
const limits = { requestDrain: settings.requestDrain ?? NEVER_MS, drain: NEVER_MS };
const report = (event) => void writeSync(1, `${JSON.stringify({ event })}\n`);
process.removeAllListeners('warning').on('warning', ({ code }) => report(code));

const stages = new events.EventEmitter();
const [closing, closed] = ['closing', 'closed'].map((name) => events.once(stages, name));
let locks;
let arePoolsOpen = true;
let lockCount = 0;

async function openLocks() {
  locks = await embed({ peers: 'this-machine', port: settings.port + 1, dataDir: settings.dataDir });
  const close = locks.close.bind(locks);
  let closeCount = 0;
  async function reportingClose(options) {
    // nestjs-by-hand.cjs has its hook in two modules.
    if (settings.isByHand && closeCount++ > 0) return close(options);
    report('lockd-closing');
    stages.emit('closing');
    await close(options);
    report('lockd-closed');
    stages.emit('closed');
  }
  return Object.defineProperty(locks, 'close', { value: reportingClose });
}

async function closePool() {
  arePoolsOpen = false;
  report('pool-closed');
}

/** The first ten items last into the drain, and then need the pools. */
function startBatch() {
  async function item() {
    report('charged');
    await closing;
    await sleep(settings.itemMs ?? 200);
    if (!arePoolsOpen) throw new Error('the pool has closed');
    report('stored');
  }
  const job = locks.schedule('billing', '0 3 1 1 *', ({ each }) =>
    each('charge', Array(100).keys(), { id: String, concurrency: 10 }, item),
  );
  // The shutdown interrupts the run.
  job.runNow().catch(() => {});
}

const takeLock = (body = () => 'ok') => locks.withLock(`lock:${lockCount++}`, body).catch(({ code }) => code);

async function onMessage() {
  report(`message-${await takeLock()}`);
}

/** Responds on Node's own objects, which every adapter has. */
async function respond(server, request, response) {
  async function intoShutdown() {
    while (server.listening) await sleep(20);
    // Outlast the time that disconnect handlers get.
    await sleep(300);
  }
  const bodies = {
    late: () => intoShutdown().then(() => takeLock()),
    'too-late': () => closed.then(() => takeLock()),
    held: () =>
      takeLock(async ({ signal }) => {
        report('holding');
        await closing;
        return signal.aborted ? 'aborted' : 'ok';
      }),
    upload: async () => (await request.toArray()).join(''),
    download: () => intoShutdown().then(() => Buffer.alloc(30e6)),
    stream: () => new Promise(() => response.writeHead(200, { 'content-type': 'text/event-stream' }).write('\n')),
  };
  const name = request.url.slice(1);
  report(name);
  response.end(await bodies[name]());
}

module.exports = { closePool, limits, NEVER_MS, onMessage, openLocks, report, respond, settings, startBatch };
