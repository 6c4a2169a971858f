import { work } from './work.js';

export function scheduleJobs(locks) {
  const report = (tick) => work(`report/${tick.scheduledAt.toISOString()}`, tick);
  return [locks.schedule('report', '*/5 * * * * *', { maxHold: '5m' }, report)];
}
