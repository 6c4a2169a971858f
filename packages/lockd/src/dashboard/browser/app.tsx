import { printable } from '@lockd/client/portable';
import type { NodeStatus } from '@lockd/client/protocol';
import type { ComponentChildren, JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { MAX_SPAN_MS } from './chart.tsx';
import { clusterNowMs, withClockSync } from './cluster-time.ts';
import { connection, IS_FROM_COMMAND, type RequestError } from './connection.ts';
import { type Sample, verdictOf } from './health.ts';
import { LockView } from './lock-view.tsx';
import { LocksView } from './locks-view.tsx';
import { Login } from './login.tsx';
import { FoundLosses } from './losses.tsx';
import { Overview } from './overview.tsx';
import { Badge, clockText, Logo } from './parts.tsx';
import { type Polled, ReportFreshness, usePoll } from './polling.ts';
import { linkTo, optionsWith, type Route, useRoute } from './route.ts';
import { FoundSchedules, ProblemCount, ProblemNotice, SchedulesView, useProblemCount } from './schedules-view.tsx';
import { SessionsView } from './sessions-view.tsx';
import { StallNotice } from './stalls.tsx';

const TABS = [
  ['overview', 'Overview'],
  ['locks', 'Locks'],
  ['schedules', 'Schedules'],
  ['sessions', 'Sessions'],
] as const;

const PREFIXES_SHOWN = 3;

export function App(): JSX.Element {
  const [login, setLogin] = useState<{ readonly problem: RequestError | undefined }>();
  connection.whenRefused((problem) => setLogin({ problem }));
  if (login !== undefined) return <Login problem={login.problem} onSignedIn={() => setLogin(undefined)} />;
  const signOut = (): void => {
    connection.signOut();
    setLogin({ problem: undefined });
  };
  return <Dashboard onSignOut={signOut} />;
}

function Dashboard({ onSignOut }: { readonly onSignOut: () => void }): JSX.Element | null {
  const route = useRoute();
  const [view, setView] = useState<Polled<unknown>>({});
  const { polled, samples } = useStatus();
  const { data: status, error } = polled;
  const [isSchedule, setIsSchedule] = useState(false);
  const tab = route.view !== 'lock' ? route.view : isSchedule ? 'schedules' : 'locks';
  const notice = noticeOf(polled, view);
  const problems = useProblemCount();
  const verdict = status && verdictOf(status);
  const headline = error === undefined ? verdict && printable(verdict.headline) : 'Disconnected';
  useEffect(() => {
    document.title = headline === undefined ? 'lockd' : `${headline} · lockd`;
    return () => {
      document.title = 'lockd';
    };
  }, [headline]);
  useEffect(() => {
    scrollTo(0, 0);
  }, [route.view, route.text]);
  // Render nothing until the node has responded, because it may ask for a login first.
  if (status === undefined && error === undefined) return null;

  return (
    <div class={error !== undefined ? 'offline' : notice && 'stale'}>
      <header class="top">
        <div class="bar">
          <Logo />
          <nav>
            {TABS.map(([name, title]) => (
              <a key={name} href={linkTo(name)} aria-current={name === tab ? 'page' : undefined}>
                {title}
                {name === 'schedules' && <ProblemCount count={problems} />}
              </a>
            ))}
          </nav>
          <Search route={route} />
          <div class="live row">
            <span class={`dot ${notice === undefined ? 'good' : 'bad'}`} />
            <span>
              {notice === undefined ? 'Live' : 'Not live'}
              {status && ` · ${printable(status.name, 'name')}`}
            </span>
            {status?.credential !== undefined && (
              <span class="row" title="The credential in use">
                <Badge tone="info">{printable(status.credential.name, 'name')}</Badge>
              </span>
            )}
            {connection.hasCredentials && (
              <button type="button" onClick={onSignOut}>
                Sign out
              </button>
            )}
          </div>
        </div>
        {status?.credential !== undefined && status.credential.prefixes[0] !== '' && (
          <p class="scope soft">{scopeText(status.credential)}</p>
        )}
        {notice && (
          <p class="notice bad" role="alert">
            <strong>{notice.title}</strong> {notice.text} {error && <Elsewhere status={status} error={error} />}
          </p>
        )}
        {error === undefined && status?.leader !== null && verdict?.tone === 'bad' && route.view !== 'overview' && (
          <p class="notice bad" role="alert">
            <strong>{headline}.</strong> <a href={linkTo('overview')}>Show why</a>
          </p>
        )}
      </header>
      <main>
        <ReportFreshness.Provider value={setView}>
          {route.view === 'overview' && <ProblemNotice count={problems} />}
          {route.view === 'overview' && <StallNotice />}
          {route.view === 'overview' && status && (
            <Overview route={route} status={status} samples={samples} isLive={error === undefined} />
          )}
          {route.view === 'locks' && route.text !== '' && <FoundSchedules text={route.text} />}
          {route.view === 'locks' && <LocksView route={route} />}
          {route.view === 'locks' && route.text !== '' && <FoundLosses route={route} />}
          {route.view === 'lock' && <LockView key={route.text} route={route} onLoaded={setIsSchedule} />}
          {route.view === 'schedules' && <SchedulesView route={route} />}
          {route.view === 'sessions' && <SessionsView route={route} />}
        </ReportFreshness.Provider>
      </main>
    </div>
  );
}

/**
 * Describes which locks the credential may see, so that the user does not take a hidden lock for one that is not in
 * use.
 */
function scopeText({ name, prefixes, prefixCount }: NonNullable<NodeStatus['credential']>): string {
  const shown = prefixes.slice(0, PREFIXES_SHOWN).map((prefix) => printable(prefix, 'name'));
  const more = prefixCount > shown.length ? ` and ${prefixCount - shown.length} more` : '';
  const locks = prefixCount === 0 ? 'no locks' : `only locks that start with ${shown.join(', ')}${more}`;
  return `The credential ${printable(name, 'name')} sees ${locks}`;
}

/** Polls the node's status, also in a hidden tab, which keeps the charts and the title current. */
function useStatus(): { readonly polled: Polled<NodeStatus>; readonly samples: readonly Sample[] } {
  const samples = useRef<readonly Sample[]>([]);
  const record = (status: NodeStatus | undefined): void => {
    const atMs = clusterNowMs();
    samples.current = [...samples.current.filter((each) => each.atMs > atMs - MAX_SPAN_MS), { atMs, status }];
  };
  const load = async (): Promise<NodeStatus> => {
    let status: NodeStatus | undefined;
    try {
      status = await withClockSync(() => connection.request<NodeStatus>((id) => ['status', id]));
      return status;
    } finally {
      record(status);
    }
  };
  return { polled: usePoll('', load, { isAlways: true }), samples: samples.current };
}

/** Returns why the page may be out of date, or undefined. */
function noticeOf(node: Polled<NodeStatus>, view: Polled<unknown>): { title: string; text: string } | undefined {
  const asOf = ({ atMs }: Polled<unknown>): string =>
    atMs === undefined ? '' : ` The data below is from ${clockText(atMs)}.`;
  if (node.error !== undefined)
    return { title: 'Disconnected:', text: `${node.error.message}. Reconnecting.${asOf(node)}` };
  if (node.data?.leader === null) {
    const age = view.error === undefined ? ' The data below may be out of date.' : asOf(view);
    const effect = 'Unless other nodes have a leader, locks cannot be granted or renewed.';
    return {
      title: 'No leader:',
      text: `${printable(node.data.name, 'name')} cannot read the current state. ${effect}${age}`,
    };
  }
  return view.error && { title: 'Not updating:', text: `${view.error.message}.${asOf(view)}` };
}

interface ElsewhereProps {
  /** The last status that has arrived. */
  readonly status: NodeStatus | undefined;
  readonly error: RequestError;
}

/** Names the other ways to see the cluster, for when the page's server does not respond. */
function Elsewhere({ status, error }: ElsewhereProps): JSX.Element | null {
  if (IS_FROM_COMMAND)
    // An error with a code comes from the command, which has tried every node.
    return error.code !== undefined ? null : (
      <>
        If it has stopped, start <code>lockd dashboard</code> again.
      </>
    );
  const links = (status?.members ?? []).flatMap(({ name, client }): ComponentChildren[] =>
    name === status?.name || client === null || !/^wss?:\/\//.test(client)
      ? []
      : [
          <a key={name} href={`${client.replace('ws', 'http')}${location.hash}`} rel="noreferrer">
            {printable(name, 'name')}
          </a>,
          ', ',
        ],
  );
  return (
    <>
      {links.length > 0 ? ['Open this page on ', ...links, 'or run'] : 'Run'} <code>lockd dashboard</code>, which tries
      every node.
    </>
  );
}

function Search({ route }: { readonly route: Route }): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  const view = route.view === 'schedules' ? 'schedules' : 'locks';
  const label = view === 'schedules' ? 'Search schedules' : 'Search locks and schedules';
  const searched = route.view === view ? route.text : '';
  useEffect(() => {
    // The URL follows the search field with a delay. Copying it back into the field while the user types could drop
    // characters.
    if (input.current !== null && (input.current !== document.activeElement || route.view !== view))
      input.current.value = searched;
  }, [searched, route.view]);
  const search = (text: string): void => {
    // Replace the URL while the user types, so that the whole search is one entry in the browser's history.
    if (route.view === view) location.replace(linkTo(view, text, optionsWith(route, { after: [], losses: [] })));
    else location.assign(linkTo(view, text));
  };
  return (
    <input
      ref={input}
      class="search"
      type="search"
      placeholder={label}
      aria-label={`${label} by name`}
      autocapitalize="off"
      spellcheck={false}
      onInput={({ currentTarget }) => search(currentTarget.value)}
    />
  );
}
