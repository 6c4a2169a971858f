import type { JSX } from 'preact';
import { type Sample, troubleIn } from './health.ts';
import { Card, clockText, countText } from './parts.tsx';

const BARS = 60;
const HEIGHT = 60;
/** The periods that one bar may cover. The longer the page stays open, the longer the period. */
const BAR_WIDTHS_MS = [2000, 4000, 10_000] as const;
const TICKS = [0, 1 / 3, 2 / 3, 1];

/** Refused requests and lost locks of all members since the page was opened, as bars over time, if there are any. */
export function RefusalsChart({ samples }: { readonly samples: readonly Sample[] }): JSX.Element | null {
  const [firstMs, lastMs] = [samples[0]?.atMs ?? 0, samples.at(-1)?.atMs ?? 0];
  const barMs = BAR_WIDTHS_MS.find((ms) => ms * BARS > lastMs - firstMs) ?? BAR_WIDTHS_MS[2];
  const startMs = (Math.floor(lastMs / barMs) + 1 - BARS) * barMs;
  const bars = Array.from({ length: BARS }, () => ({ refused: 0, lost: 0 }));
  for (const { atMs, refused, lost } of troubleIn(samples)) {
    const bar = bars[Math.floor((atMs - startMs) / barMs)] ?? { refused: 0, lost: 0 };
    bar.refused += refused;
    bar.lost += lost;
  }
  if (bars.every(({ refused, lost }) => refused + lost === 0)) return null;
  const series = (kind: 'refused' | 'lost', title: string): JSX.Element => {
    const peak = Math.max(...bars.map((bar) => bar[kind]));
    return (
      <figure class={`bars ${kind}`}>
        <figcaption class="row">
          <strong>{countText(bars.reduce((sum, bar) => sum + bar[kind], 0))}</strong>
          <span>{title}</span>
          {peak > 0 && <small>{`peak ${countText(peak)} in ${barMs / 1000} s`}</small>}
        </figcaption>
        <svg viewBox={`0 0 ${BARS} ${HEIGHT}`} preserveAspectRatio="none" role="img" aria-label={`${title} over time`}>
          <rect class="unknown" width={Math.max(0, Math.floor((firstMs - startMs) / barMs))} height={HEIGHT} />
          {bars.map(({ [kind]: count }, at) => {
            const height = Math.max(3, (HEIGHT * count) / peak);
            return (
              count > 0 && (
                <rect key={at} x={at + 0.1} y={HEIGHT - height} width={0.8} height={height}>
                  <title>{`${countText(count)} at ${clockText(startMs + at * barMs)}`}</title>
                </rect>
              )
            );
          })}
        </svg>
      </figure>
    );
  };
  return (
    <Card title="Refusals and lost locks" aside={<small>since {clockText(Math.max(firstMs, startMs))}</small>}>
      <div class="trouble">
        {series('refused', 'Refused requests')}
        {series('lost', 'Lost locks')}
        <div class="ticks">
          {TICKS.map((share) => (
            <small key={share}>{clockText(startMs + share * BARS * barMs)}</small>
          ))}
        </div>
      </div>
    </Card>
  );
}
