import { canonicalName, originalName } from '@lockd/client/protocol';
import type { JSX } from 'preact';
import { countText } from './parts.tsx';
import { type Route, setOptions } from './route.ts';

/** The pages of a list whose length is known. The route's option `key` has the number of the current one. */
export interface Paging {
  readonly route: Route;
  readonly key: string;
  readonly size: number;
}

/** Returns the current page of `count` rows. A list that has shrunk shows its last page. */
export function pageOf(
  { route, key, size }: Paging,
  count: number,
): { readonly number: number; readonly first: number; readonly end: number } {
  const wanted = Math.floor(Number(route.options.get(key)) || 1);
  const number = Math.max(1, Math.min(Math.ceil(count / size), wanted));
  return { number, first: (number - 1) * size, end: Math.min(count, number * size) };
}

interface PagerProps {
  readonly paging: Paging;
  readonly count: number;
}

export function Pager({ paging, count }: PagerProps): JSX.Element | null {
  if (count <= paging.size) return null;
  const { number, first, end } = pageOf(paging, count);
  const turn = (step: number): void => setOptions(paging.route, { [paging.key]: [String(number + step)] });
  return (
    <div class="row">
      <small>{`${countText(first + 1)} to ${countText(end)} of ${countText(count)}`}</small>
      <button type="button" disabled={first === 0} onClick={() => turn(-1)}>
        Later
      </button>
      <button type="button" disabled={end === count} onClick={() => turn(1)}>
        Earlier
      </button>
    </div>
  );
}

/** For a list by name: returns the last name of the previous page. The option `after` has that of each earlier page. */
export function cursorOf({ options }: Route): string | undefined {
  const after = options.getAll('after').at(-1);
  return after === undefined ? undefined : originalName(after);
}

/** `last` is the last name of the current page, if another page follows. */
export function CursorPager({
  route,
  last,
}: {
  readonly route: Route;
  readonly last: string | undefined;
}): JSX.Element | null {
  const cursors = route.options.getAll('after');
  if (cursors.length === 0 && last === undefined) return null;
  return (
    <div class="row">
      <small>page {cursors.length + 1}</small>
      <button
        type="button"
        disabled={cursors.length === 0}
        onClick={() => setOptions(route, { after: cursors.slice(0, -1) })}
      >
        Previous
      </button>
      <button
        type="button"
        disabled={last === undefined || last === cursorOf(route)}
        onClick={() => setOptions(route, { after: [...cursors, canonicalName(last ?? '')] })}
      >
        Next
      </button>
    </div>
  );
}
