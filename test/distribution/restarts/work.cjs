// The work of each application: short requests, and a batch that outlasts the test. Each step is a line in a file.
const { appendFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');

const note = (event, id) => appendFileSync(process.env.EVENTS, `${JSON.stringify({ event, id, pid: process.pid })}\n`);
let orderCount = 0;

/** Rejects if the client has begun to close, and each framework responds to that with status 500. */
async function order(locks) {
  note('request');
  await sleep(20);
  await locks.withLock(`order:${process.pid}:${orderCount++}`, () => sleep(5));
  return 'ok';
}

async function item(id) {
  note('item-started', id);
  await sleep(600);
  note('item-finished', id);
}

function scheduleJobs(locks) {
  const { cache } = process.getBuiltinModule('node:module').createRequire(`${process.cwd()}/`);
  note(Object.keys(cache).some((path) => /cjs.shutdown\.cjs$/.test(path)) ? 'CommonJS' : 'ESM');
  const options = { id: String, key: 'all', keep: '1d', concurrency: 4 };
  return [locks.schedule('billing', '* * * * * *', ({ each }) => each('charge', Array(1e5).keys(), options, item))];
}

module.exports = { order, scheduleJobs };
