// A process that calls embed(), or connect() if its options have `endpoints`. Its parent sends it commands.
import { connect } from 'lockd/client';

const { library = 'lockd', ...options } = { ...JSON.parse(process.argv[2]), secret: process.env.LOCKD_SECRET };
const { embed } = await import(library);
const locks = await (options.endpoints === undefined ? embed(options) : connect(options));
const KEYED = 'keyed';
const AT_ONCE = 500;

const commands = {
  status: () => locks.cluster.status(),
  token: () => locks.withLock(`free:${process.pid}`, { wait: Infinity }, (lock) => lock.token),
  /** Resolves to the number of jobs that had no record. */
  async jobs(count) {
    let ran = 0;
    const run = (id) => locks.once(`invoice:${id}`, { key: 'paid', keep: '30d', wait: Infinity }, () => ran++);
    for (let first = 0; first < count; first += AT_ONCE)
      await Promise.all(Array.from({ length: Math.min(AT_ONCE, count - first) }, (_, at) => run(first + at)));
    return ran;
  },
  /** Leaves a keyed lock, and a paused schedule that has run. */
  async leaveState() {
    await locks.keyed.acquire(KEYED, { lease: '1h' });
    let job;
    await new Promise((ran) => {
      job = locks.schedule('report', '* * * * * *', ran);
    });
    await locks.pauseSchedule('report', { for: '2h' });
    await job.stop();
  },
  async state() {
    const lock = await locks.tryLock(KEYED);
    await lock?.release();
    return { isKeyedReserved: lock === undefined, schedules: await locks.listSchedules() };
  },
};

process.on('message', ([command, ...args]) => {
  commands[command](...args).then(
    (value) => process.send({ value }),
    (error) => process.send({ error: error.message }),
  );
});
console.log('{"event":"ready"}');
