import { noteKey, type ScheduleNote, tickKey } from '@lockd/client/schedule-format';

/** Builds the keys that a schedule records. Ticks are numbered, and tick 0 is at `originMs`. */
export class ScheduleKeys {
  readonly at: (tick: number) => number;

  constructor(originMs: number, intervalMs: number) {
    this.at = (tick) => originMs + tick * intervalMs;
  }

  started(tick: number, host = 'web-1', attempt = 1): string {
    return tickKey(this.at(tick), { type: 'started', attempt, next: this.at(tick + 1), pid: 7, host });
  }

  ended(tick: number): string {
    return tickKey(this.at(tick), { type: 'finished' });
  }

  run(tick: number, failure?: 'failed' | 'crashed', host?: string): string[] {
    return [
      this.started(tick, host),
      ...(failure ? [tickKey(this.at(tick), { type: failure })] : []),
      this.ended(tick),
    ];
  }

  /** Without `next`, as data of format 3 can have it. */
  passed(tick: number, type: 'skipped' | 'missed', next?: number): string {
    return tickKey(this.at(tick), { type, next: next && this.at(next) });
  }

  exists(next: number, more: Partial<Extract<ScheduleNote, { type: 'exists' }>> = {}): string {
    return noteKey({ type: 'exists', next: this.at(next), pattern: '* * * * * UTC', ...more });
  }
}
