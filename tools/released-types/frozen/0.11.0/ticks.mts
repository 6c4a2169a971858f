// Ticks and schedules as an application's tests built them for 0.11.0. Never edit this file to make the check pass.
import type { HeldLock, LockClient, ScheduledJob, ScheduleOptions, Tick } from 'lockd';

declare const locks: LockClient;
declare const lock: HeldLock;
declare const job: ScheduledJob;
declare const capturedBody: Parameters<LockClient['schedule']>[3];

export const tickOfLock: Tick = Object.assign(lock, { scheduledAt: new Date(0) });
export const lockOfTick: HeldLock = tickOfLock;
export const someOfTick: Partial<Tick> = { scheduledAt: new Date(0) };
capturedBody({ scheduledAt: new Date(0), signal: AbortSignal.abort() } as Tick);

type Body = (tick: Tick) => unknown;
export const scheduler: Pick<LockClient, 'schedule'> = {
  schedule: (_name: string, _pattern: string, _first: Body | ScheduleOptions | undefined, _second?: Body) => job,
};

locks.schedule('report', '@daily', ({ token }: HeldLock) => token);
locks.schedule('report', '@daily', ({ signal }: Pick<Tick, 'signal'>) => signal);
