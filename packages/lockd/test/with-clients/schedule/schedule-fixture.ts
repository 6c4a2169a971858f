import type { LockClient, ScheduledJob, ScheduleOptions, Tick } from '@lockd/client';
import { notesOf, ticksOf } from '@lockd/client/schedule-format';
import { TestCluster } from 'lockd/service';
import { onTestFinished, vi } from 'vitest';
import { MemoryGuard } from '../../../src/requests/memory-guard.ts';
import { RecordAdmission } from '../../../src/requests/record-admission.ts';

export const MINUTELY = '* * * * *';
export const DAILY = '0 3 * * *';
/** Every client has a prefix, so that a call which omits it fails these tests. */
export const PREFIX = 'app/';
const timeOf = (date: Date | number): string => new Date(date).toISOString().slice(8, 16);

/** Starts a simulated cluster with two clients, at 02:59:58 on 1 March. */
export async function setUp(level?: number, tap?: Parameters<typeof TestCluster.open>[1]) {
  const { cluster, internet, nodes, hostOf } = await TestCluster.open(level, tap);
  onTestFinished(() => cluster.close());
  await cluster.setDate('2027-03-01T02:59:58Z');
  const connect: TestCluster['connect'] = (options) =>
    cluster.connect({ prefix: PREFIX, onReleaseError: () => {}, ...options });
  const [a, b] = [await connect({ sessionTtl: '4s' }), await connect({ sessionTtl: '4s' })];
  /** The ticks that were started, as day and time. */
  const starts: string[] = [];
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  /** The process warnings, each as its code and its message. */
  const warnings = (): string[] => warn.mock.calls.map(([message, options]) => `${options?.code} ${String(message)}`);
  const errors: unknown[] = [];
  const jobs = new Map<LockClient, ScheduledJob>();
  /** A second call for one client restarts its schedule. */
  const schedule = (
    client: LockClient,
    pattern: string,
    body: (tick: Tick) => unknown = () => {},
    options?: ScheduleOptions,
  ): ScheduledJob => {
    void jobs.get(client)?.stop();
    const own = { timeZone: 'UTC', onError: (error: unknown) => errors.push(error), ...options };
    const job = client.schedule('job', pattern, own, (tick) => {
      starts.push(timeOf(tick.scheduledAt));
      return body(tick);
    });
    jobs.set(client, job);
    return job;
  };
  /** Blocks a client's requests, but not the responses. Returns a function that reconnects it. */
  const blockRequests = (client: LockClient): (() => void) => {
    for (const node of nodes) internet.cut(hostOf(client), node);
    return () => internet.mendHost(hostOf(client));
  };
  /** Blocks the responses to a client, but not its requests. Returns a function that reconnects it. */
  const blockResponses = (client: LockClient): (() => void) => {
    for (const node of nodes) internet.cut(node, hostOf(client));
    return () => internet.mendHost(hostOf(client));
  };
  /** Disconnects a client, as a crash of its machine does. Returns a function that reconnects it. */
  const cutOff = (client: LockClient): (() => void) => {
    blockResponses(client);
    return blockRequests(client);
  };
  const lag = (client: LockClient, ms: number): void => internet.lag(hostOf(client), 'in', 1000 * ms);
  const states = async (): Promise<string[]> =>
    ticksOf(await (await connect()).inspect('job')).map(({ scheduledAt, state }) => `${timeOf(scheduledAt)} ${state}`);
  /** Jumps to a time in March, and lets the clients open new sessions. */
  const jumpTo = async (time: string): Promise<void> => {
    await cluster.setDate(`2027-03-${time}Z`);
    await cluster.advance('3s');
  };
  const notes = async () => notesOf(await (await connect()).inspect('job'));
  return {
    warnings,
    notes,
    cluster,
    connect,
    a,
    b,
    starts,
    errors,
    schedule,
    blockRequests,
    blockResponses,
    cutOff,
    lag,
    states,
    jumpTo,
  };
}

/** Makes the nodes refuse the notes that contain `text`, for lack of memory. Returns a function that ends that. */
export function refuseNotes(text = 'lockd:schedule'): () => void {
  const claims = vi.spyOn(RecordAdmission.prototype, 'claimReserved');
  const hasRoom = vi
    .spyOn(MemoryGuard.prototype, 'hasRoomFor')
    .mockImplementation(() => !JSON.stringify(claims.mock.calls.splice(0).at(-1) ?? []).includes(text));
  return () => hasRoom.mockRestore();
}

export function untilAborted({ signal }: Tick): Promise<never> {
  return new Promise((_, reject) => signal.addEventListener('abort', () => reject(new Error('aborted'))));
}

export const never = (): Promise<never> => new Promise(() => {});
