/** Starts many schedules in four time zones, and lets all of them run at one tick. Prints what that cost. */

import type * as sdk from '@lockd/client';
import { until } from '@lockd/testkit';

export interface StartSettings {
  /** The URL of the directory with a bundled lockd package. */
  readonly library: string;
  readonly endpoints: readonly string[];
  readonly count: number;
}

/** Times are microseconds of this process's CPU time. */
export interface StartCost {
  readonly calls: number;
  /** From the first call until the last schedule is recorded. */
  readonly start: number;
  readonly tick: number;
  readonly runs: number;
  readonly keepsSession: boolean;
}

const ZONES = ['Europe/Berlin', 'America/New_York', 'Asia/Tokyo', 'Australia/Sydney'];
const HOUR_MS = 3_600_000;
const DEADLINE_MS = 900_000;
const POLL_MS = 200;
const { library, endpoints, count } = JSON.parse(process.argv[2] ?? '') as StartSettings;

const realNow = Date.now;
function setWallClock(wallMs: number): void {
  const offsetMs = wallMs - realNow();
  Date.now = () => realNow() + offsetMs;
}

function cpuSince(before: NodeJS.CpuUsage): number {
  const { user, system } = process.cpuUsage(before);
  return user + system;
}

const tickMs = Math.ceil(realNow() / HOUR_MS) * HOUR_MS;
setWallClock(tickMs - HOUR_MS / 2);
const { connect } = (await import(`${library}client.js`)) as typeof sdk;
const client = await connect({ endpoints, onReleaseError: () => {} });
let runs = 0;

const beforeStart = process.cpuUsage();
const jobs = Array.from({ length: count }, (_, id) =>
  client.schedule(`report/customer-${id}`, '0 * * * *', { timeZone: ZONES[id % ZONES.length] }, () => runs++),
);
const calls = cpuSince(beforeStart);
const isRecorded = async (): Promise<boolean> => {
  const info = await client.inspect(`report/customer-${count - 1}`, { timeout: DEADLINE_MS });
  return info.completionCount === 1 && info.holderCount === 0;
};
await until('the record of the last schedule', isRecorded, DEADLINE_MS, POLL_MS);
const start = cpuSince(beforeStart);

// The jump ends the session, as a suspended machine does. The next session must last through the tick.
setWallClock(tickMs - 5000);
const session = await client.withLock('session', { wait: Number.POSITIVE_INFINITY }, (lock) => lock.session);
const beforeTick = process.cpuUsage();
await until('a run of each schedule', () => runs >= count || client.session !== session, DEADLINE_MS, POLL_MS);
await Promise.all(jobs.map((job) => job.stop()));
const cost: StartCost = { calls, start, tick: cpuSince(beforeTick), runs, keepsSession: client.session === session };
process.stdout.write(JSON.stringify(cost));
await client.close();
