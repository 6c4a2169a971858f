import { type Context, createContext } from 'preact';
import { useContext, useEffect, useState } from 'preact/hooks';
import { clusterNowMs } from './cluster-time.ts';
import type { RequestError } from './connection.ts';

const POLL_INTERVAL_MS = 2000;

export interface Polled<Data> {
  /** The last result. It stays while later loads fail. */
  readonly data?: Data;
  /** When `data` arrived. */
  readonly atMs?: number;
  /** Set if the last load failed. */
  readonly error?: RequestError;
}

interface PollOptions {
  readonly intervalMs?: number;
  /** Whether polling continues while the tab is hidden. */
  readonly isAlways?: boolean;
}

/**
 * Calls `load` now and at each interval, and starts over when `key` changes. The data of the former key stays until the
 * first load has ended, so that typing in a search field does not flicker.
 */
export function usePoll<Data>(
  key: string,
  load: () => Promise<Data>,
  { intervalMs = POLL_INTERVAL_MS, isAlways = false }: PollOptions = {},
): Polled<Data> {
  const [polled, setPolled] = useState<Polled<Data>>({});
  useEffect(() => {
    let latest: Polled<Data> = {};
    let isLoading = false;
    let isOver = false;
    const poll = async (): Promise<void> => {
      if (isLoading || (document.hidden && !isAlways)) return;
      isLoading = true;
      try {
        latest = { data: await load(), atMs: clusterNowMs() };
      } catch (error) {
        latest = { ...latest, error: error as RequestError };
      }
      isLoading = false;
      if (!isOver) setPolled(latest);
    };
    const start = (): void => void poll();
    const timer = setInterval(start, intervalMs);
    document.addEventListener('visibilitychange', start);
    start();
    return () => {
      isOver = true;
      clearInterval(timer);
      document.removeEventListener('visibilitychange', start);
    };
  }, [key]);
  return polled;
}

type Reporter = (polled: Polled<unknown>) => void;

/**
 * The callback through which a view reports when its data was loaded, and any error, for the notice at the top of the
 * page.
 */
export const ReportFreshness: Context<Reporter> = createContext<Reporter>(() => {});

/** Like `usePoll`, but also reports failed loads to the notice at the top of the page. */
export function useViewData<Data>(key: string, load: () => Promise<Data>): Polled<Data> {
  const polled = usePoll(key, load);
  const report = useContext(ReportFreshness);
  useEffect(() => {
    report(polled);
    return () => report({});
  }, [polled, report]);
  return polled;
}
