import type { ConnectOptions, DriverSpec } from '../drivers/driver.ts';
import type { Round, Section } from './sections.ts';
import type { GapReport, Workload, WorkloadResult } from './workload.ts';

/** An IPC request to the load generator's process. Each request gets one response with the same ID. */
export type LoadRequest =
  | { readonly type: 'connect'; readonly spec: DriverSpec; readonly options: ConnectOptions }
  | { readonly type: 'run'; readonly workload: Workload }
  | { readonly type: 'compete'; readonly round: Round }
  /** Controls the `watch-gaps` workload: `mark` resets its statistics, `report` returns them, and `finish` stops it. */
  | { readonly type: 'mark' | 'report' | 'finish' }
  | { readonly type: 'close' };

export type LoadAnswer = WorkloadResult | GapReport | readonly Section[] | undefined;

export interface RequestMessage {
  readonly id: number;
  readonly request: LoadRequest;
}

export type LoadMessage =
  | { readonly type: 'phase'; readonly phase: 'measuring' | 'measured' }
  | { readonly type: 'answer'; readonly id: number; readonly answer: LoadAnswer }
  | { readonly type: 'failed'; readonly id: number; readonly message: string };
