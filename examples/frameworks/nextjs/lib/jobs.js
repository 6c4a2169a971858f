import { work } from './work.js';

export function scheduleJobs(locks) {
  return [locks.schedule('report', '*/5 * * * * *', (tick) => work(`report/${tick.scheduledAt.toISOString()}`, tick))];
}
