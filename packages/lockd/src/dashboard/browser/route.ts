/** The view is in the URL's fragment, so links can be shared, work behind any path prefix, and put no lock names into a proxy's log. */
import { canonicalName, originalName } from '@lockd/client/protocol';
import { useEffect, useState } from 'preact/hooks';

const VIEWS = ['overview', 'locks', 'lock', 'sessions'] as const;

export interface Route {
  readonly view: (typeof VIEWS)[number];
  /** The search text of `locks`, or the name of `lock`. */
  readonly text: string;
}

export function linkTo(view: Route['view'], text = ''): string {
  // A URL cannot contain a lone surrogate, but it can contain its wire form.
  const encoded = encodeURIComponent(canonicalName(text)).replaceAll('%2F', '/').replaceAll('%3A', ':');
  return `#${view}${text === '' ? '' : `/${encoded}`}`;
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
  const [, name, encoded = ''] = /^#(\w+)(?:\/(.*))?$/s.exec(location.hash) ?? [];
  const view = VIEWS.find((each) => each === name) ?? 'overview';
  const text = originalName(decoded(encoded));
  return { view: view === 'lock' && text === '' ? 'locks' : view, text };
}

/** A link that was typed by hand may contain a plain `%`. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
