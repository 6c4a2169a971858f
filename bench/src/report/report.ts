import type { Machine } from '../measure/machine.ts';
import type { Chart } from './chart.ts';

export interface Table {
  readonly title: string;
  readonly columns: readonly string[];
  /** Each row has one cell per column. A value that was not measured is shown as a dash. */
  readonly rows: readonly (readonly string[])[];
  /** Explanations that are printed below the table. */
  readonly notes?: readonly string[];
}

/** The result of one benchmark run. It is printed as Markdown or JSON, and can be saved in bench/results. */
export interface Report {
  readonly title: string;
  readonly machine: Machine;
  /** When the run began, ISO 8601, UTC. */
  readonly date: string;
  readonly seconds: number;
  readonly systems: readonly { readonly name: string; readonly version: string; readonly description: string }[];
  readonly tables: readonly Table[];
  readonly charts: readonly Chart[];
  readonly notes: readonly string[];
  /** The unrounded measurements. Their structure depends on the benchmark. */
  readonly data: unknown;
}

/** The parts of a report that a benchmark returns. `runReport` adds the machine, date and duration. */
export type Findings = Pick<Report, 'title' | 'systems' | 'tables' | 'charts' | 'notes' | 'data'>;

export const ABSENT = '–';
