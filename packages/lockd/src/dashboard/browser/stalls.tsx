import { pauseNameOf, type Stalls } from '@lockd/client/protocol';
import type { JSX } from 'preact';
import { stallText } from '../../explain/spread-text.ts';
import { counted } from '../../support/counted.ts';
import { clusterNowMs } from './cluster-time.ts';
import { connection } from './connection.ts';
import { LockLink } from './parts.tsx';
import { usePoll } from './polling.ts';
import { linkTo } from './route.ts';

/** Each read scans the lock table. */
const POLL_MS = 5000;

/** Warns of the items of spreads on which nobody works, and of paused limiters. */
export function StallNotice(): JSX.Element | null {
  const load = (): Promise<Stalls | []> => connection.request((id) => ['list', id, '', 0, null, null, null, 'stalls']);
  const { data } = usePoll('', load, { intervalMs: POLL_MS });
  if (data === undefined) return null;
  if (Array.isArray(data))
    return (
      <p class="card data notice plain">
        The node runs an earlier release, and does not report items without an owner or paused limiters.
      </p>
    );
  const { spreads, spreadCount, pausedLimiters, pausedLimiterCount } = data;
  if (spreadCount + pausedLimiterCount === 0) return null;
  return (
    <ul class="card data stalls" aria-label="Stalled work">
      {spreads.map((spread) => (
        <li key={spread.name}>
          The spread <LockLink name={spread.name} /> {stallText(spread, clusterNowMs())}
        </li>
      ))}
      {spreadCount > spreads.length && (
        <li>{counted(spreadCount - spreads.length, 'more spread has', 'more spreads have')} such items.</li>
      )}
      {pausedLimiters.map((name) => (
        <li key={`paused ${name}`}>
          The limiter <LockLink name={name} /> is paused.
        </li>
      ))}
      {pausedLimiterCount > pausedLimiters.length && (
        <li>
          {counted(pausedLimiterCount - pausedLimiters.length, 'more limiter is', 'more limiters are')} paused.{' '}
          <a href={linkTo('locks', pauseNameOf(''))}>Show all</a>
        </li>
      )}
    </ul>
  );
}
