/**
 * The views of the dashboard. The current view is kept in the URL fragment, so links can be shared, work behind any
 * path prefix, and put no lock names into a proxy's log.
 */
import { canonicalName, originalName } from '@lockd/client/protocol';
import { useEffect, useState } from 'preact/hooks';

const VIEWS = ['overview', 'locks', 'lock', 'schedules', 'sessions'] as const;

export interface Route {
  readonly view: (typeof VIEWS)[number];
  /** The search text in the `locks` and `schedules` views, or the lock name in the `lock` view. */
  readonly text: string;
  /** The view's filter, order and page. They precede the text in the URL, because the text may contain a `?`. */
  readonly options: URLSearchParams;
}

export function linkTo(view: Route['view'], text = '', options: URLSearchParams = new URLSearchParams()): string {
  // `encodeURIComponent` throws on a lone surrogate, so `canonicalName` escapes those first.
  const encoded = encodeURIComponent(canonicalName(text)).replaceAll('%2F', '/').replaceAll('%3A', ':');
  const query = options.toString();
  return `#${view}${query === '' ? '' : `?${query}`}${text === '' ? '' : `/${encoded}`}`;
}

/** Links to the locks that a session holds, and whose names contain `text`. */
export function linkToLocksOf(session: number, text: string): string {
  return linkTo('locks', text, new URLSearchParams({ session: String(session) }));
}

/** Returns the route's options with those in `changes` replaced. An empty array removes an option. */
export function optionsWith({ options }: Route, changes: Readonly<Record<string, readonly string[]>>): URLSearchParams {
  return new URLSearchParams([
    ...[...options].filter(([key]) => !Object.hasOwn(changes, key)),
    ...Object.entries(changes).flatMap(([key, values]) => values.map((value) => [key, value])),
  ]);
}

/** Changes options of the current view, without a new entry in the browser's history. */
export function setOptions(route: Route, changes: Readonly<Record<string, readonly string[]>>): void {
  location.replace(linkTo(route.view, route.text, optionsWith(route, changes)));
}

export function useRoute(): Route {
  const [route, setRoute] = useState(currentRoute);
  useEffect(() => {
    const follow = (): void => setRoute(currentRoute());
    addEventListener('hashchange', follow);
    return () => removeEventListener('hashchange', follow);
  }, []);
  return route;
}

function currentRoute(): Route {
  const [, name, query = '', encoded = ''] = /^#(\w+)(?:\?([^/]*))?(?:\/(.*))?$/s.exec(location.hash) ?? [];
  const view = VIEWS.find((each) => each === name) ?? 'overview';
  const text = originalName(decoded(encoded));
  return { view: view === 'lock' && text === '' ? 'locks' : view, text, options: new URLSearchParams(query) };
}

/** Decodes a URL component. Returns invalid input unchanged, because a link typed by hand may contain a plain `%`. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
