/** The daemons of all members in a table, and those of one as cards with controls and a log. */
import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { heightText } from '#base/wording/chain-text.ts';
import {
  daemonCauseText,
  daemonStateLabel,
  daemonStateText,
  daemonsText,
  daemonTitle,
} from '#base/wording/daemon-text.ts';
import type { DaemonView } from '#daemons/api.ts';
import { isDown } from '#fleet/monitoring/rules/situation.ts';
import { askFleet, type MemberDaemons, notesOf, rowsOf } from '#fleet/status/fleet-daemons.ts';
import { act } from '../actions.tsx';
import { get, send, urlOf } from '../api.ts';
import { count, moment, size, unknown } from '../format.ts';
import { useLive, usePolled } from '../live.ts';
import { Badge, Blocked, Card, Empty, Facts, Loaded, Table, type Tone } from '../parts/layout.tsx';
import { daemonTone } from '../parts/member-state.tsx';
import { goTo, linkTo } from '../route.ts';
import type { PageProps } from './page.ts';

type Found = Readonly<Record<string, string | number | boolean | null | undefined>>;

const linesMax = 500;
/** A round asks every member, so the pause between rounds grows with the fleet. */
const fleetEveryMsMin = 3000;
const perMemberMs = 200;

interface Target {
  readonly daemon: DaemonView;
  /** The member that runs it, unless that serves this page. */
  readonly node: string | undefined;
}

const number = (value: Found[string]): string =>
  typeof value === 'string' ? value : count(value as number);
const either = (value: Found[string], yes: string, no: string): string | null =>
  typeof value === 'boolean' ? (value ? yes : no) : null;

const factsOf: Readonly<Record<string, (found: Found) => Record<string, ComponentChildren>>> = {
  ipfs: (found) => ({
    Peers: number(found.peer_count),
    Pins: number(found.pins_count),
    Network: found.network,
    Repository: size(found.repo_size as number),
  }),
  ipfs_cluster_service: (found) => ({
    Peers: number(found.peer_count),
    Pins: number(found.pins_count),
    Sync: typeof found.pins_pinned === 'number' ? `${number(found.pins_pinned)} pinned here` : null,
  }),
  ipfs_cluster_follow: (found) => ({
    Connection: either(found.leader_connected, 'connected', 'no trusted peer'),
    Pins: number(found.pin_count),
    Sync: either(found.pinset_in_sync, 'in sync', `${number(found.pinset_missing)} missing`),
  }),
  lotus: (found) => ({
    Sync: found.sync_status,
    Height: number(found.chain_height),
    Peers: number(found.peers_count),
    Balance: found.wallet_balance,
  }),
};

function toneOf({ state, desired, finding }: DaemonView): Tone {
  if (desired === 'stopped') return 'plain';
  if (state === 'running') return finding?.problems.length ? 'warn' : 'good';
  return state === 'starting' ? 'warn' : 'bad';
}

function Log({ daemon, node }: Target): VNode {
  type Lines = { lines: readonly string[]; cursor: string };
  const live = usePolled<Lines>(daemon.type, 1000, async (known) => {
    const more = await get<Lines>(
      urlOf(['v1', 'daemons', daemon.type, 'logs'], {
        node,
        after: known?.cursor,
        lines: linesMax,
      }),
    );
    return { ...more, lines: [...(known?.lines ?? []), ...more.lines].slice(-linesMax) };
  });
  const box = useRef<HTMLTextAreaElement>(null);
  /** The log follows new lines unless the user has scrolled up. */
  const follows = useRef(true);
  useLayoutEffect(() => {
    if (follows.current) box.current?.scrollTo(0, box.current.scrollHeight);
  }, [live.data?.cursor]);
  return (
    <Loaded live={live}>
      {({ lines }) => (
        <textarea
          ref={box}
          class="log"
          readOnly
          aria-label={`Log of ${daemon.title}`}
          value={lines.join('\n')}
          onScroll={({ currentTarget: { scrollTop, clientHeight, scrollHeight } }) => {
            follows.current = scrollTop + clientHeight >= scrollHeight - 8;
          }}
        />
      )}
    </Loaded>
  );
}

function control({ daemon, node }: Target, action: 'start' | 'stop' | 'restart'): Promise<void> {
  const title = node === undefined ? daemon.title : `${daemon.title} on ${node}`;
  const consequence = action === 'stop' ? 'until you start it again' : 'until it is back';
  const label = action === 'stop' ? 'Stop' : 'Restart';
  const body = (
    <p>Whatever depends on it, such as copies that it stores, is unavailable {consequence}.</p>
  );
  return act(
    action === 'start'
      ? null
      : { title: `${label} ${title}?`, body, confirm: label, harmful: true },
    async () => {
      const now = await send<DaemonView>(
        'POST',
        urlOf(['v1', 'daemons', daemon.type, action], { node }),
        {},
      );
      return `${title} ${daemonStateText(now.state)}.`;
    },
  );
}

function Daemon({ daemon, node, blocked }: Target & { blocked: string | null }): VNode {
  const { title, type, mode, state, finding, ports, lastFailure, checkError } = daemon;
  const [showsLog, setShowsLog] = useState(false);
  const badge = <Badge tone={toneOf(daemon)}>{daemonStateLabel(state)}</Badge>;
  const isReachable = state === 'running' && finding !== null && checkError === null;
  const button = (action: 'start' | 'stop' | 'restart', label: string): VNode => (
    <button
      type="button"
      disabled={blocked !== null}
      onClick={() => control({ daemon, node }, action)}
    >
      {label}
    </button>
  );
  return (
    <Card title={title} aside={badge}>
      {!isReachable && checkError !== null && <p class="notice bad">{checkError}</p>}
      {isReachable &&
        finding.problems.map(({ code, text }) => (
          <p key={code} class="notice warn">
            {text}
          </p>
        ))}
      <Facts
        of={{
          API: isReachable ? 'reachable' : 'not reachable',
          Port: ports.api ?? Object.values(ports)[0] ?? (daemon.url && URL.parse(daemon.url)?.port),
          Version: finding?.version,
          ...factsOf[type]?.(isReachable ? finding.facts : {}),
          Mode: mode,
          ...(mode === 'managed' && { Restarts: daemon.restarts }),
        }}
      />
      {lastFailure && (
        <p class="muted">
          Last failure at {moment(lastFailure.at)}: {daemonCauseText(lastFailure.cause)} (
          {lastFailure.detail.slice(0, 300)})
        </p>
      )}
      {mode === 'managed' && (
        <div class="buttons">
          {daemon.pid === null ? button('start', 'Start') : button('restart', 'Restart')}
          {daemon.desired === 'started' && button('stop', 'Stop')}
          <button type="button" aria-pressed={showsLog} onClick={() => setShowsLog(!showsLog)}>
            Log
          </button>
        </div>
      )}
      {mode === 'managed' && <Blocked reason={blocked} />}
      {showsLog && <Log daemon={daemon} node={node} />}
    </Card>
  );
}

function Unused({ daemons }: { daemons: readonly DaemonView[] }): VNode | null {
  if (daemons.length === 0) return null;
  return (
    <Card title="Not in use">
      <Empty>
        To use one, set its mode to managed or external in that machine's configuration.
      </Empty>
      <ul class="plain-list">
        {daemons.map(({ title, type }) => (
          <li key={type}>
            {title} <code class="muted whole">daemons.{type}.mode</code>
          </li>
        ))}
      </ul>
    </Card>
  );
}

function Fleet({ status: { members } }: Pick<PageProps, 'status'>): VNode {
  const newest = useRef(members);
  newest.current = members;
  const list = (node: string) =>
    get<{ daemons: readonly DaemonView[] }>(urlOf(['v1', 'daemons'], { node }));
  const everyMs = Math.max(fleetEveryMsMin, members.length * perMemberMs);
  const live = usePolled<readonly MemberDaemons[]>('fleet', everyMs, () =>
    askFleet(newest.current, list),
  );
  return (
    <Card title="Fleet">
      <Loaded live={live}>
        {(fleet) => (
          <Table
            rows={fleet.flatMap(rowsOf)}
            keyOf={({ node, type }) => `${node} ${type}`}
            empty="No member uses a daemon."
            columns={{
              Node: ({ node }) => <a href={linkTo('daemons', { node })}>{node}</a>,
              Daemon: ({ type }) => (type === null ? unknown : daemonTitle(type)),
              State: ({ state, problems }) =>
                state === null ? (
                  unknown
                ) : (
                  <Badge
                    tone={state === 'running' && problems.length > 0 ? 'warn' : daemonTone(state)}
                  >
                    {daemonStateLabel(state)}
                  </Badge>
                ),
              Version: ({ version }) => version ?? unknown,
              Peers: ({ peers }) => count(peers),
              Pins: ({ pins, height, epochsBehind }) =>
                height === null ? count(pins) : heightText(height, epochsBehind),
              Network: ({ network }) => network ?? unknown,
              Note: notesOf,
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}

export function Daemons({ status, params }: PageProps): VNode {
  const { name: self, role } = status.node;
  const name = params.node || self;
  const node = name === self ? undefined : name;
  const member = status.members.find((each) => each.name === name);
  const isGone = member !== undefined && isDown(member);
  const live = useLive<{ daemons: readonly DaemonView[] }>(
    isGone ? null : urlOf(['v1', 'daemons'], { node }),
    node === undefined ? 1000 : 2000,
  );
  const blocked =
    node !== undefined && role !== 'master'
      ? `only a master controls the daemons of another node, and ${self} is a ${role}`
      : null;
  return (
    <>
      <Fleet status={status} />
      <div class="card filters">
        <label>
          Machine
          <select
            value={name}
            onChange={({ currentTarget }) => goTo('daemons', { node: currentTarget.value })}
          >
            {status.members.map((each) => (
              <option key={each.name} value={each.name}>
                {[each.name, daemonsText(each.daemonStates ?? {})].filter(Boolean).join(': ')}
              </option>
            ))}
          </select>
        </label>
      </div>
      {isGone ? (
        <Empty>Not known: {name} is down. Its daemons may still run.</Empty>
      ) : (
        <Loaded live={live}>
          {({ daemons }) => (
            <>
              {daemons
                .filter(({ mode }) => mode !== 'off')
                .map((daemon) => (
                  <Daemon key={`${name} ${daemon.type}`} {...{ daemon, node, blocked }} />
                ))}
              <Unused daemons={daemons.filter(({ mode }) => mode === 'off')} />
            </>
          )}
        </Loaded>
      )}
    </>
  );
}
