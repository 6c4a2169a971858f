// A process that calls embed(). Its arguments are the module of `lockd` and the options. Its parent sends it commands.
import { once } from 'node:events';
import { appendFileSync, existsSync, writeFileSync, writeSync } from 'node:fs';
import { cp } from 'node:fs/promises';

const [lockd, options] = process.argv.slice(2);
const { embed } = await import(lockd);
const logLines = [];
const keep = (message, fields) =>
  logLines.push(`${new Date().toISOString()} ${message} ${JSON.stringify(fields ?? {})}`);
const warn = (message, fields) => {
  keep(message, fields);
  if (String(fields?.code).startsWith('LOCKD_')) writeSync(2, `[${fields.code}] LockdWarning: ${message}\n`);
};
const log = { debug() {}, info: keep, warn, error: keep };
const locks = await embed({ ...JSON.parse(options), log }).catch(async (error) => {
  await new Promise((resolve) => process.send({ error: error.message }, resolve));
  process.exit(1);
});
const held = new Map();
let isWorking = false;
let working;

const writerOf = (journal) => (entry) => appendFileSync(journal, `${JSON.stringify({ ...entry, pid: process.pid })}\n`);

/** Runs until `close`. The item 1 of each tick fails while the file `JOURNAL.down` exists. */
function serveTenants(journal) {
  const note = writerOf(journal);
  locks.spread('sync', { items: ['a', 'b', 'c', 'd', 'e', 'f'] }, async (tenant, { signal }) => {
    note({ tenant, event: 'start' });
    if (!signal.aborted) await once(signal, 'abort');
    note({ tenant, event: 'stop' });
  });
  locks.schedule('bill', '@every 2s', { onError() {} }, ({ each, scheduledAt }) =>
    each('charge', [0, 1, 2], { id: String, keep: '1h' }, (item) => {
      if (item === 1 && existsSync(`${journal}.down`)) throw new Error('the provider is down');
      note({ tick: scheduledAt.getTime(), item });
    }),
  );
}

/** Every process walks the same jobs from the first, so a lost record shows as a repeated line. */
async function work(journal) {
  const note = writerOf(journal);
  const repeat = async (step) => {
    // oxlint-disable-next-line no-unmodified-loop-condition -- `stopWork` changes it
    for (let number = 0; isWorking; number++) await step(`${number}`);
  };
  const wait = '2m';
  await Promise.all([
    repeat((key) => locks.once('job', { key, keep: '1h', wait }, () => note({ job: key }))),
    repeat(() => locks.withLock('journal', { wait }, ({ token }) => note({ token }))),
  ]);
}

const commands = {
  settled: () => locks.cluster.settled(),
  status: () => locks.cluster.status(),
  log: () => logLines,
  async acquire(name) {
    held.set(name, await locks.acquire(name));
    return held.get(name).token;
  },
  isHeld: (name) => held.get(name).held,
  cycle: (name) => locks.withLock(name, (lock) => lock.token),
  fillLog: () => Promise.all(Array.from({ length: 500 }, (_, at) => commands.cycle(`${at}`.padEnd(500, 'x')))),
  release: (name) => held.get(name).release(),
  once: async (name) => (await locks.once(name, { key: name, keep: '1h' }, () => {})).ran,
  /** A failed call ends the process. */
  startWork(journal) {
    isWorking = true;
    working = work(journal);
  },
  serveTenants,
  unfinished: async () => (await locks.listSchedules()).find(({ name }) => name === 'bill')?.unfinished ?? [],
  rerun: async (tick) => (await locks.rerunSchedule('bill', { scheduledAt: new Date(tick), wait: '1m' })).outcome,
  stopWork() {
    isWorking = false;
    return working;
  },
  onceOrError: (name) =>
    locks.once(name, { key: name, keep: '1h', wait: '5s' }, () => {}).catch(({ message }) => message),
  async lose(name) {
    await locks.keyed.acquire(name, { lease: '1s' });
    await locks.withLock(name, () => {});
  },
  isFree: async (name) => (await locks.inspect(name)).holders.length === 0,
  hasLevelDb: () => process.report.getReport().sharedObjects.some((file) => file.includes('classic-level')),
  copyData: (to) =>
    cp(JSON.parse(options).dataDir, to, { recursive: true, filter: (path) => !path.endsWith('socket') }),
  unref: () => void locks.unref(),
  init: () => locks.cluster.init({ force: true }),
  replace: (replaces) => locks.cluster.init({ force: true, replaces, pause: 0 }),
  leave: (handover) => locks.cluster.leave({ handover: handover ?? '1m' }),
  exit: () => process.exit(0),
  /** Replies, and then exits with a listener that blocks until `file` exists. */
  exitSlowly(file) {
    process.on('exit', () => {
      writeFileSync(`${file}.exiting`, '');
      while (!existsSync(file)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    });
    setImmediate(() => process.exit(0));
  },
  closeAndExit() {
    void locks.close();
    setTimeout(() => process.exit(0), 50);
  },
  close(handover) {
    for (const lock of held.values()) lock.release().catch(() => {});
    return locks.close({ handover: handover ?? undefined });
  },
};

async function run([command, argument]) {
  process.send({ result: await commands[command](argument) });
  if (command === 'close') process.disconnect();
}

process.on('message', (message) => void run(message));
process.send({});
