// What all applications share: a client, pools, a batch and request handlers. Each effect prints an event.
const events = require('node:events');
const { writeSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { embed } = require('lockd');

const settings = JSON.parse(process.env.SETTINGS);
const place = { port: settings.port + 1, dataDir: settings.dataDir };
/** Longer than any test, so that a shutdown which waits for a limit fails. */
const NEVER_MS = 3_600_000;
const limits = { requestDrain: settings.requestDrain ?? NEVER_MS, drain: NEVER_MS };
const report = (event, details) => void writeSync(1, `${JSON.stringify({ event, ...details })}\n`);
process.removeAllListeners('warning').on('warning', ({ code }) => report(code));

const stages = new events.EventEmitter();
const [batchStarted, closing, closed] = ['item', 'closing', 'closed'].map((name) => events.once(stages, name));
const streams = [];
let locks;
let arePoolsOpen = true;
let lockCount = 0;

const openLocks = async () => observe(await embed({ peers: 'this-machine', ...place }));

/** Makes the client report its shutdown. */
function observe(client) {
  locks = client;
  const leave = locks.cluster.leave.bind(locks.cluster);
  function reportingLeave(options) {
    report('leaving');
    return leave(options);
  }
  Object.defineProperty(locks.cluster, 'leave', { value: reportingLeave });
  const close = locks.close.bind(locks);

  async function reportingClose(options) {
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

function query() {
  if (!arePoolsOpen) throw Object.assign(new Error('the pool has closed'), { code: 'POOL_CLOSED' });
  return 'ok';
}

/** Lasts into the drain, and then needs the pools. */
async function item(id) {
  report('charged', { id });
  stages.emit('item');
  await closing;
  await sleep(settings.itemMs ?? 200);
  query();
  report('stored');
}

function startBatch() {
  const job = locks.schedule('billing', '0 3 1 1 *', { timeZone: 'UTC' }, ({ each }) =>
    each('charge', Array(100).keys(), { id: String, concurrency: 10 }, item),
  );
  // The shutdown interrupts the run.
  job.runNow().catch(() => {});
}

const takeLock = (body = () => 'ok') => locks.withLock(`lock:${lockCount++}`, body).catch(({ code }) => code);

async function onMessage() {
  report(`message-${await takeLock()}`);
}

/** Outlasts the time that disconnect handlers get. */
const outlastDisconnects = () => sleep(300);

async function intoShutdown(server) {
  while (server.listening) await sleep(20);
  await outlastDisconnects();
}

function endStreams() {
  for (const response of streams.splice(0)) response.end('end');
}

function bodyFor(server, request, response) {
  const bodies = {
    quick: () => takeLock(query),
    late: () => intoShutdown(server).then(() => takeLock(query)),
    'too-late': () => closed.then(() => takeLock()),
    held: () =>
      takeLock(async ({ signal }) => {
        report('holding');
        await closing;
        return signal.aborted ? 'aborted' : 'ok';
      }),
    upload: async () => (await request.toArray()).join(''),
    download: () => intoShutdown(server).then(() => Buffer.alloc(30e6)),
    stream() {
      response.writeHead(200, { 'content-type': 'text/event-stream' }).write('\n');
      streams.push(response);
      return new Promise(() => {});
    },
  };
  const name = request.url.slice('/cases/'.length);
  report(name);
  return bodies[name]();
}

/** Responds on Node's own objects, which every adapter has. */
async function respond(server, request, response) {
  response.end(await bodyFor(server, request, response));
}

module.exports = {
  batchStarted,
  bodyFor,
  closePool,
  endStreams,
  intoShutdown,
  item,
  limits,
  NEVER_MS,
  observe,
  onMessage,
  openLocks,
  outlastDisconnects,
  place,
  query,
  report,
  respond,
  settings,
  startBatch,
  takeLock,
};
