/** The frame of the dashboard: navigation, theme, and the notices that concern every page. */
import { type FunctionComponent, render, type VNode } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { StatusPage } from '#fleet/status/status-document.ts';
import { keepToken, Overlays, tell, tokenFields } from './actions.tsx';
import { send, storedToken, storeToken } from './api.ts';
import { type Live, refresh, useLive, useNow } from './live.ts';
import { AlertsPage } from './pages/alerts.tsx';
import { Cluster } from './pages/cluster.tsx';
import { Daemons } from './pages/daemons.tsx';
import { Events } from './pages/events.tsx';
import { Files } from './pages/files.tsx';
import { Nodes } from './pages/nodes.tsx';
import { Overview } from './pages/overview.tsx';
import { type Alerts, firing, type PageProps } from './pages/page.ts';
import { Search } from './pages/search.tsx';
import { Settings } from './pages/settings.tsx';
import { Incidents } from './parts/incidents.tsx';
import { Age, Badge, Empty } from './parts/layout.tsx';
import { Alternatives } from './parts/other-dashboards.tsx';
import { linkTo, onSubmit, type Params, useRoute } from './route.ts';

const pages: ReadonlyMap<string, FunctionComponent<PageProps>> = new Map(
  Object.entries({
    Overview,
    Nodes,
    Files,
    Search,
    Daemons,
    Alerts: AlertsPage,
    Events,
    Cluster,
    Settings,
  }),
);

const pagesBehindToken = ['Files', 'Search', 'Events', 'Settings'];

/** An agent that hangs gives no error, so silence for this long counts as a lost connection. */
const silenceMsMax = 5000;

interface Place {
  readonly title: string;
  readonly params: Params;
}

/** The Overview has all incidents. Other pages have their own, and those that block changes. */
function incidentsFor(status: StatusPage, { title, params }: Place): StatusPage['incidents'] {
  return status.incidents.filter(({ code, nodes }) => {
    if (title === 'Overview' || code === status.degradedReason || code === 'paused') return true;
    if (title === 'Daemons') return code.startsWith('daemon-');
    if (title !== 'Nodes') return false;
    return params.name === undefined ? nodes.length > 0 : nodes.includes(params.name);
  });
}

function useIsLost({ data, error, atMs }: Live<StatusPage>): boolean {
  const isSilent = useNow() - atMs > silenceMsMax && !document.hidden;
  return error !== null || (data !== null && isSilent);
}

/** Without current data, the page loses its colours and its controls are disabled. */
const Current = (props: { live: Live<StatusPage>; children: VNode }): VNode => (
  <fieldset class="stack page" role="presentation" disabled={useIsLost(props.live)}>
    {props.children}
  </fieldset>
);

function Notices({ live, route }: { live: Live<StatusPage>; route: Place }): VNode {
  const { data, error, atMs } = live;
  const isLost = useIsLost(live);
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
      {isLost && data && <Alternatives status={data} />}
      {!isLost && data && <Incidents of={incidentsFor(data, route)} />}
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
  // Whether an agent shows these pages without a token depends on its `readToken`.
  const mayBeClosed = pagesBehindToken.includes(title);
  const door = useLive(status && mayBeClosed ? 'v1/settings' : null, 60_000);
  const refusal = [live.error, door.error].find((error) => error?.status === 401);
  const mayShow = !refusal && (!mayBeClosed || storedToken() !== null || door.data !== null);
  const alarms = firing(alerts.data).length;
  const heading = useRef<HTMLHeadingElement>(null);
  const { view, name, cid, pin, path, after, offset } = params;
  const place = [page, view ?? name, cid, pin, path, after, offset].join();
  useEffect(() => {
    document.title = [alarms > 0 ? `(${alarms}) ${title}` : title, status?.node.name, 'Bellwether']
      .filter(Boolean)
      .join(' · ');
  });
  // After a change of page, the keyboard and a screen reader continue at its top. A later effect
  // would take the focus from a field in which the user has begun to type.
  useLayoutEffect(() => {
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
        {refusal ? (
          <SignIn reason={refusal.message} />
        ) : (
          <Notices live={live} route={{ title, params }} />
        )}
        {status && mayShow && (
          <Current live={live}>
            <Page status={status} alerts={alerts} params={params} />
          </Current>
        )}
        {live.data === null && live.error === null && <Empty>Loading…</Empty>}
      </main>
      <Overlays />
    </>
  );
}

/** Takes the code of a link from `bellwether ui`, and removes it from the address and history. */
async function signInByLink(): Promise<void> {
  const [, code] = /^#\/sign-in\?code=(\w+)$/.exec(location.hash) ?? [];
  if (code === undefined) return;
  location.replace(linkTo('overview'));
  await send<{ token: string }>('POST', 'ui/sign-in', { code }).then(keepToken, (error: Error) =>
    tell(`Not signed in: ${error.message}`, true),
  );
}

render(<App />, document.getElementById('app') as HTMLElement);
addEventListener('hashchange', signInByLink);
void signInByLink();
