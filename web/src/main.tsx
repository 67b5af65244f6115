/** The frame of the dashboard: navigation, theme, and the notices that concern every page. */
import { type FunctionComponent, render, type VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { StatusPage } from '../../src/agent/status-document.ts';
import { keepToken, Overlays, tokenFields } from './actions.tsx';
import { storedToken, storeToken } from './api.ts';
import { moment, words } from './format.ts';
import { type Live, refresh, useLive, useNow } from './live.ts';
import { AlertsPage } from './pages/alerts.tsx';
import { Content } from './pages/content.tsx';
import { Daemons } from './pages/daemons.tsx';
import { Events } from './pages/events.tsx';
import { Nodes } from './pages/nodes.tsx';
import { Overview } from './pages/overview.tsx';
import { type Alerts, firing, type PageProps } from './pages/page.ts';
import { Search } from './pages/search.tsx';
import { Settings } from './pages/settings.tsx';
import { Age, Badge, Empty } from './parts/layout.tsx';
import { linkTo, onSubmit, useRoute } from './route.ts';

const pages: ReadonlyMap<string, FunctionComponent<PageProps>> = new Map(
  Object.entries({
    Overview,
    Nodes,
    Content,
    Search,
    Daemons,
    Alerts: AlertsPage,
    Events,
    Settings,
  }),
);

const degraded: Readonly<Record<string, string>> = {
  'no-quorum': 'Too few voters answer, so there is no quorum and changes are refused',
  'no-leader': 'An election is running, and changes wait for it',
  'leader-unheard': 'This node does not hear the leader, so its data may be old',
};

/** An agent that hangs gives no error, so silence for this long counts as a lost connection. */
const silenceMsMax = 5000;

function Notices({ live: { data, error, atMs } }: { live: Live<StatusPage> }): VNode {
  const isSilent = useNow() - atMs > silenceMsMax && !document.hidden;
  const reason = data?.degradedReason ?? null;
  const isLost = error !== null || (data !== null && isSilent);
  return (
    <div role="alert" class="stack">
      {isLost && (
        <p class="notice bad">
          <span>
            No current data: {error?.message ?? 'the agent does not answer'}. Trying again.
            {data && (
              <span aria-live="off">
                {' '}
                What you see is <Age sinceMs={atMs} /> old.
              </span>
            )}
          </span>
        </p>
      )}
      {!isLost && reason !== null && (
        <p class="notice bad">{degraded[reason] ?? `This node is degraded: ${words(reason)}`}.</p>
      )}
      {data?.paused && (
        <p class="notice warn">
          Repair and indexing are paused by {data.paused.by}
          {data.paused.until && ` until ${moment(data.paused.until)}`}
          {data.paused.reason && `: ${data.paused.reason}`}.
        </p>
      )}
    </div>
  );
}

const themes = ['auto', 'light', 'dark'];
const themeKey = 'bellwether-theme';

function ThemeButton(): VNode {
  const [theme, setTheme] = useState(localStorage.getItem(themeKey) ?? 'auto');
  useEffect(() => {
    document.documentElement.dataset.theme = theme;
    localStorage.setItem(themeKey, theme);
  }, [theme]);
  return (
    <button type="button" onClick={() => setTheme(themes[themes.indexOf(theme) + 1] ?? 'auto')}>
      Theme: {theme}
    </button>
  );
}

const SignIn = ({ reason }: { reason: string }): VNode => (
  <form class="card sign-in" onSubmit={onSubmit(keepToken)}>
    <h2>This agent asks for its API token</h2>
    {storedToken() !== null && <p class="notice bad">That token was refused: {reason}</p>}
    {tokenFields}
    <button type="submit" class="primary">
      Continue
    </button>
  </form>
);

function App(): VNode {
  const { page, params } = useRoute();
  const live = useLive<StatusPage>('status', 1000);
  const status = live.error?.status === 401 ? null : live.data;
  const alerts = useLive<Alerts>(status && 'v1/alerts');
  const title = [...pages.keys()].find((name) => name.toLowerCase() === page) ?? 'Overview';
  const Page = pages.get(title) ?? Overview;
  const alarms = firing(alerts.data).length;
  const heading = useRef<HTMLHeadingElement>(null);
  const place = `${page} ${page === 'nodes' ? params.name : params.cid}`;
  useEffect(() => {
    document.title = [alarms > 0 ? `(${alarms}) ${title}` : title, status?.node.name, 'Bellwether']
      .filter(Boolean)
      .join(' · ');
  });
  // After a change of page, the keyboard and a screen reader continue at its top.
  useEffect(() => {
    if (status !== null) heading.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [place]);
  const signOut = (): void => {
    storeToken(null);
    refresh();
  };
  return (
    <>
      <header class="side">
        <a class="brand" href={linkTo('overview')}>
          <img src="ui/icon.svg" alt="" width={28} height={28} /> Bellwether
        </a>
        <nav aria-label="Pages">
          {[...pages.keys()].map((name) => (
            <a
              key={name}
              href={linkTo(name.toLowerCase())}
              aria-current={name === title ? 'page' : undefined}
            >
              {name} {name === 'Alerts' && alarms > 0 && <Badge tone="bad">{alarms}</Badge>}
            </a>
          ))}
        </nav>
        <div class="buttons">
          <ThemeButton />
          {status !== null && storedToken() !== null && (
            <button type="button" onClick={signOut}>
              Forget token
            </button>
          )}
        </div>
      </header>
      <main class="stack">
        <div class="heading">
          <h1 ref={heading} tabIndex={-1}>
            {title}
          </h1>
          {status && (
            <span class="muted">
              as seen by <strong>{status.node.name}</strong> · version {status.node.version}
            </span>
          )}
        </div>
        {live.error?.status === 401 ? (
          <SignIn reason={live.error.message} />
        ) : (
          <Notices live={live} />
        )}
        {status && <Page status={status} alerts={alerts} params={params} />}
        {live.data === null && live.error === null && <Empty>Loading…</Empty>}
      </main>
      <Overlays />
    </>
  );
}

render(<App />, document.getElementById('app') as HTMLElement);
