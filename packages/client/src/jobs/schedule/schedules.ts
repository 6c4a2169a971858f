import { closedError, invalid } from '../../errors/errors.ts';
import { forget } from './forget.ts';
import { pause, resume } from './pause.ts';
import { Boards } from './reruns/boards.ts';
import { rerun } from './reruns/request.ts';
import type { ScheduleParts } from './run.ts';
import { ScheduleRunner } from './runner.ts';
import {
  type ForgetScheduleOptions,
  type PauseScheduleOptions,
  type RerunOptions,
  type RerunResult,
  type ResumeScheduleOptions,
  type ScheduledJob,
} from './schedule-options.ts';
import { settingsOf } from './settings.ts';

export type {
  ForgetScheduleOptions,
  PauseScheduleOptions,
  RerunOptions,
  RerunResult,
  ResumeScheduleOptions,
  ScheduledJob,
  ScheduleOptions,
  Tick,
} from './schedule-options.ts';

/** The schedules of one client, by name. */
export class Schedules {
  readonly #parts: ScheduleParts;
  readonly #active = new Map<string, ScheduledJob>();
  readonly #boards: Boards;

  constructor(parts: ScheduleParts) {
    this.#parts = parts;
    this.#boards = new Boards(parts.core);
  }

  get size(): number {
    return this.#active.size;
  }

  /** Validates the arguments of `schedule`, and starts it. */
  add(name: string, pattern: unknown, rest: readonly unknown[]): ScheduledJob {
    const { core, names, holding, shutdown } = this.#parts;
    const settings = settingsOf(pattern, rest, core.timers.now().wallMs);
    names.wire(name);
    if (shutdown.hasBegun) throw closedError('not-applied');
    const subject = `the schedule ${JSON.stringify(name)}`;
    if (this.#active.has(name))
      throw invalid(
        `${subject} already exists on this client: give each job its own name. To replace the earlier one, call its stop() first`,
      );
    // With a spread first, V8 would create a hidden class for each of thousands of schedules.
    const schedule = { name, ...this.#parts, ...settings };
    const job = holding.outsideOf(() => new ScheduleRunner(schedule, this.#boards, () => this.#active.delete(name)));
    this.#active.set(name, job);
    return job;
  }

  forget(name: string, options: ForgetScheduleOptions | undefined): Promise<boolean> {
    return forget(this.#parts, name, options);
  }

  pause(name: string, options: PauseScheduleOptions): Promise<Date> {
    return pause(this.#parts, name, options);
  }

  resume(name: string, options: ResumeScheduleOptions | undefined): Promise<boolean> {
    return resume(this.#parts, name, options);
  }

  rerun(name: string, options: RerunOptions | undefined): Promise<RerunResult> {
    return rerun(this.#parts, name, options);
  }

  /** Called after `unref()`. */
  unref(): void {
    this.#parts.holding.outsideOf(() => this.#boards.poll());
  }

  /** Stops all schedules of this client from starting further runs. */
  stop(): void {
    for (const job of this.#active.values()) void job.stop();
  }
}
