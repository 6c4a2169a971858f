// An application that holds one lock, takes another twice a second, and loads its thread pool on request.
import { execFileSync } from 'node:child_process';
import { openSync, read, writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';

const THREADS = 4;
const READ_MS = 50;

const { entry, options, node } = JSON.parse(process.argv[2]);
const { createNode, embed } = await import(entry);
const { connect } = await import(new URL('client.js', entry).href);
const seen = { grants: 0, runs: 0, finishedRuns: 0, errors: [], warnings: [] };
process.on('warning', ({ code }) => seen.warnings.push(code));
process.on('disconnect', () => process.exit());

let isServing = false;
const links = new Set();
function note(message, fields) {
  if (message === 'connected to a peer') links.add(fields.peer);
  if (fields?.role !== undefined && fields.term !== undefined) isServing = message === 'serving as leader';
}
const warn = (message, fields) =>
  fields?.code?.startsWith?.('LOCKD_') ? seen.warnings.push(fields.code) : note(message, fields);
const log = { debug: note, info: note, warn, error: note };

const own = node && (await createNode({ ...node, initialCluster: new Map(node.initialCluster) }));
const locks = await (own ? connect({ transport: own.localTransport(), background: true }) : embed({ ...options, log }));
let held;

// Reads of a pipe occupy the pool as password hashes do, but take the same time on every machine.
execFileSync('mkfifo', [`${process.pid}.pipe`]);
const pipe = openSync(`${process.pid}.pipe`, 'r+');
let queued = 0;
setInterval(() => {
  if (queued > 0) queued -= writeSync(pipe, 'x');
}, READ_MS);

function task() {
  queued++;
  return promisify(read)(pipe, Buffer.alloc(1), 0, 1, null);
}

/** Starts so many calls of `work` that the next call of the pool waits for `ms`. */
const backlog = (ms, work) => Promise.all(Array.from({ length: THREADS - 1 + ms / READ_MS }, work));

const commands = {
  init: () => locks.cluster.init(),
  async voters() {
    const { members } = await locks.status();
    return members.filter(({ role }) => role === 'voter').length;
  },
  async work() {
    held = await locks.acquire(`held by ${process.pid}`);
    let order = 0;
    setInterval(() => {
      locks
        .withLock(`order ${process.pid} ${order++}`, () => seen.grants++)
        .catch(({ message }) => seen.errors.push(message));
    }, 500);
  },
  links: () => links.size,
  leads: () => isServing,
  async fill(ms, afterMs = 0) {
    await sleep(afterMs);
    await backlog(ms, task);
  },
  /** Fills the pool for the rest of the process's life. */
  block() {
    for (let count = 0; count < THREADS; count++) read(pipe, Buffer.alloc(1), 0, 1, null, () => {});
  },
  runsOnce: async () => (await locks.once('migration', { key: 'first', keep: '1h' }, () => {})).ran,
  state: async () => (await locks.cluster.status()).state,
  close: () => locks.close(),
  kill() {
    setImmediate(() => process.kill(process.pid, 'SIGKILL'));
  },
  async lag(behindMs, forMs) {
    const end = AbortSignal.timeout(forMs);
    await backlog(behindMs, async () => {
      while (!end.aborted) await task();
    });
  },
  fillInJob(ms) {
    const due = new Date(Date.now() + 4000);
    const onError = ({ message }) => seen.errors.push(message);
    locks.schedule(
      'import',
      `${due.getUTCSeconds()} ${due.getUTCMinutes()} * * * *`,
      { timeZone: 'UTC', onError },
      async ({ signal }) => {
        seen.runs++;
        await backlog(ms, task);
        if (!signal.aborted) seen.finishedRuns++;
      },
    );
  },
  schedules: () => locks.listSchedules(),
  seen: () => ({ ...seen, isHeld: held.held }),
};

process.on('message', ([name, ...args]) => {
  Promise.resolve(commands[name](...args)).then(
    (value) => process.send({ value }),
    (error) => process.send({ error: error.message }),
  );
});
process.stdout.write('{"event":"ready"}\n');
