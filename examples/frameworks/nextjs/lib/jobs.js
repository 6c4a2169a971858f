import { work } from './work.js';

export function scheduleJobs(locks) {
  locks.schedule('report', '*/5 * * * * *', (tick) => work(`report/${tick.scheduledAt.toISOString()}`, tick));
}
