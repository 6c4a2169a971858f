/** The harness computes with milliseconds, and some options of the SDK need a unit. */
import type { Period } from '@lockd/client';

const PERIODS = ['keep', 'per', 'minHold', 'lockDelay'] as const;

type PeriodName = (typeof PERIODS)[number];

export type WithUnits<Options> = {
  readonly [Key in keyof Options]: Key extends PeriodName ? Period | Exclude<Options[Key], number> : Options[Key];
};

export function period(ms: number): Period {
  return `${ms}ms`;
}

/** Converts the options that need a unit in every call. */
export function withUnits<Options extends object>(options: Options): WithUnits<Options> {
  const converted = Object.entries(options).map(([name, value]) =>
    PERIODS.includes(name as PeriodName) && typeof value === 'number' ? [name, period(value)] : [name, value],
  );
  return Object.fromEntries(converted) as WithUnits<Options>;
}
