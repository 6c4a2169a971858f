import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { clockText } from './parts.tsx';

/** A chart's time axis covers `MIN_SPAN_MS` at first, and grows to `MAX_SPAN_MS` while the page stays open. */
const MIN_SPAN_MS = 30_000;
export const MAX_SPAN_MS = 600_000;
const WIDTH = 300;
const HEIGHT = 60;

export interface Point {
  readonly atMs: number;
  /** Undefined while the value was unknown. The line has a gap there. */
  readonly value: number | undefined;
}

interface ChartProps {
  readonly title: string;
  readonly points: readonly Point[];
  readonly format: (value: number) => string;
}

/** Shows the latest value above a small area chart. Pointing at the chart shows the value at that time instead. */
export function Chart({ title, points, format }: ChartProps): JSX.Element {
  const [share, setShare] = useState<number>();
  const endMs = points.at(-1)?.atMs ?? 0;
  const spanMs = Math.max(MIN_SPAN_MS, endMs - (points[0]?.atMs ?? 0));
  const peak = Math.max(0, ...points.map(({ value }) => value ?? 0));
  const x = (atMs: number): number => WIDTH * (1 - (endMs - atMs) / spanMs);
  const y = (value: number): number => HEIGHT - 1 - (HEIGHT - 8) * (value / (peak || 1));

  const runs: (readonly [x: number, y: number])[][] = [[]];
  for (const { atMs, value } of points) {
    if (value === undefined) runs.push([]);
    else runs.at(-1)?.push([x(atMs), y(value)]);
  }
  const drawn = runs.filter((run) => run.length > 1);
  const selected = share === undefined ? undefined : points.find(({ atMs }) => x(atMs) >= share * WIDTH);
  const { value } = selected ?? points.at(-1) ?? {};

  return (
    <figure class="card chart">
      <figcaption>
        <span>{title}</span>
        <strong>{value === undefined ? '–' : format(value)}</strong>
        <small>{selected === undefined ? `peak ${format(peak)}` : `at ${clockText(selected.atMs)}`}</small>
      </figcaption>
      <svg
        viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={`${title} in the last ${Math.round(spanMs / 1000)} seconds`}
        onPointerMove={({ clientX, currentTarget }) => {
          const { left, width } = currentTarget.getBoundingClientRect();
          setShare((clientX - left) / width);
        }}
        onPointerLeave={() => setShare(undefined)}
      >
        <path class="area" d={drawn.map((run) => `M${run[0]?.[0]},${HEIGHT}L${run.join('L')}V${HEIGHT}Z`).join('')} />
        <path class="line" d={drawn.map((run) => `M${run.join('L')}`).join('')} />
        {selected && <path class="cursor" d={`M${x(selected.atMs)},0V${HEIGHT}`} />}
      </svg>
    </figure>
  );
}
