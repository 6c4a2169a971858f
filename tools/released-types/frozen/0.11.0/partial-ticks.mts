// Code that takes a lock for a partial tick, as written for 0.11.0. Never edit this file to make the check pass.
import type { HeldLock, LockClient, Tick } from 'lockd';

declare const locks: LockClient;
declare const someOfLock: Partial<HeldLock>;

export const someOfTick: Partial<Tick> = { ...someOfLock, scheduledAt: new Date(0) };
export const withTime = <Lock extends HeldLock>(lock: Lock): Tick => Object.assign(lock, { scheduledAt: new Date(0) });

await locks.withLock('report', ({ scheduledAt }: Partial<Tick>) => scheduledAt);
await locks.withLock('report', ({ token }: Omit<Tick, 'scheduledAt'>) => token);
