/** One member: its score with the reasons, its machine, its history, and what can be done to it. */
import type { VNode } from 'preact';
import { daemonTitle } from '#base/wording/daemon-text.ts';
import { isDown } from '#fleet/monitoring/rules/situation.ts';
import type { DrainState } from '#fleet/operations/api.ts';
import type { MemberDetail, MemberRow, StatusPage } from '#fleet/status/status-document.ts';
import { act } from '../actions.tsx';
import { send, urlOf } from '../api.ts';
import { count, duration, plural, size } from '../format.ts';
import { useLive } from '../live.ts';
import { Chart } from '../parts/chart.tsx';
import { useSpan } from '../parts/history.tsx';
import { Badge, Card, Empty, Facts, Loaded, Meter } from '../parts/layout.tsx';
import { addressOf, DaemonStates, MemberState, usage } from '../parts/member-state.tsx';
import { DashboardLink } from '../parts/other-dashboards.tsx';
import { goTo, linkTo } from '../route.ts';
import { whyNoChanges } from './page.ts';
import { WhyNot } from './why-not.tsx';

const percent = (value: number): string => `${Math.round(value)}%`;

function Actions({ member, leads }: { member: MemberRow; leads: boolean }): VNode {
  const { name, role, draining } = member;
  const drains = urlOf(['v1', 'drains', name]);
  const switchOver = (): Promise<void> =>
    act(
      {
        title: leads ? `Move leadership away from ${name}?` : `Make ${name} the leader?`,
        body: (
          <p>
            Writes wait for a moment. A member of higher rank takes over again later, unless it is
            drained.
          </p>
        ),
        confirm: 'Switch over',
      },
      async () => {
        const { to } = await send<{ to: string }>(
          'POST',
          'v1/leader/transfer',
          leads ? {} : { to: name },
        );
        return `${to} leads now.`;
      },
    );
  const drain = (): Promise<void> =>
    act(
      {
        title: `Drain ${name}?`,
        body: (
          <>
            <p>Leadership and all of its copies move to other members, and it gets no new ones.</p>
            <label>
              Reason <input name="reason" maxLength={200} />
            </label>
          </>
        ),
        confirm: 'Drain',
        harmful: true,
      },
      ({ reason }) =>
        send('PUT', drains, { owner: 'dashboard', reason }).then(() => `${name} is draining.`),
    );
  const undrain = (): Promise<void> =>
    act(null, () => send('DELETE', drains).then(() => `${name} is back in service.`));
  if (role !== 'master' && role !== 'worker')
    return <Badge>a {role} holds no copies and never leads</Badge>;
  return (
    <>
      {member.state === 'alive' && (
        <button type="button" onClick={switchOver}>
          {leads ? 'Hand over leadership' : 'Make leader'}
        </button>
      )}
      <button type="button" onClick={draining ? undrain : drain}>
        {draining ? 'End drain' : 'Drain'}
      </button>
    </>
  );
}

function Health({ detail }: { detail: MemberDetail }): VNode {
  const { score, components, healthReasons, healthAgeMs, resources } = detail;
  const meters = components.map((one) => [
    daemonTitle(one.name),
    <Meter key={one.name} percent={one.score} text={String(one.score)} />,
  ]);
  if (detail.stale)
    return (
      <Card title="Health">
        <Empty>
          Not known: {detail.name}{' '}
          {healthAgeMs === null ? 'has not reported' : `last reported ${duration(healthAgeMs)} ago`}
          . The history below shows its last figures.
        </Empty>
      </Card>
    );
  return (
    <div class="columns">
      <Card title={`Health score ${count(score)}`}>
        <Facts of={Object.fromEntries(meters)} />
        {healthReasons.length === 0 && <Empty>Nothing lowers the score.</Empty>}
        <ul class="plain-list">
          {healthReasons.map(({ component, code, deduction, detail: text }) => (
            <li key={`${component} ${code}`}>
              <Badge tone="warn">−{deduction}</Badge> {daemonTitle(component)}: {text}
            </li>
          ))}
        </ul>
      </Card>
      <Card title="Machine">
        <Facts
          of={{
            CPU: usage(resources?.cpuPercent),
            Memory: usage(resources?.memoryPercent),
            Disk: usage(resources?.diskPercent),
            'Free disk': size(resources?.diskFreeBytes),
            Load: resources?.load.map((load) => load.toFixed(2)).join(' '),
            Size:
              resources?.capacity &&
              `${plural(resources.capacity.cores, 'core')}, ${size(resources.capacity.memoryBytes)}`,
          }}
        />
      </Card>
    </div>
  );
}

const forget = (name: string): Promise<void> =>
  act(
    {
      title: `Forget ${name}?`,
      body: (
        <p>
          It stops being a member, and its copies are made again on other nodes. Content that only
          it holds is lost. To come back, it needs a new join token.
        </p>
      ),
      confirm: 'Forget',
      harmful: true,
    },
    async () => {
      await send('DELETE', urlOf(['v1', 'members', name], { owner: 'dashboard' }));
      goTo('nodes');
      return `${name} is forgotten.`;
    },
  );

export function NodeDetail({ status, name }: { status: StatusPage; name: string }): VNode {
  const member = status.members.find((each) => each.name === name);
  const detail = useLive<MemberDetail>(member ? urlOf(['v1', 'members', name]) : null);
  const drain = useLive<DrainState>(member?.draining ? urlOf(['v1', 'drains', name]) : null).data;
  const [spanMs, spanButtons] = useSpan();
  if (member === undefined) return <Empty>No member is called “{name}”.</Empty>;
  const blocked = whyNoChanges(status);
  const chart = { node: name, spanMs, max: 100, format: percent };
  return (
    <>
      <Card
        title={name}
        aside={
          <>
            <a href={linkTo('files', { view: 'copies', node: name })}>Its pins</a>
            <a href={linkTo('events', { node: name })}>Its events</a>
            {blocked !== null ? (
              <span class="muted">No actions: {blocked}.</span>
            ) : (
              <>
                <Actions member={member} leads={status.election.leader?.name === name} />
                {isDown(member) && (
                  <button type="button" onClick={() => forget(name)}>
                    Forget
                  </button>
                )}
              </>
            )}
          </>
        }
      >
        <WhyNot status={status} member={member} />
        {drain && (
          <p class={`notice ${drain.drained ? 'good' : 'warn'}`}>
            {drain.drained
              ? `It is drained${member.state === 'alive' ? ', and may be stopped' : ''}.`
              : `Draining: ${count(drain.allocated)} ${drain.allocated === 1 ? 'pin is' : 'pins are'} still allocated to it.`}
          </p>
        )}
        <Facts
          of={{
            State: <MemberState member={member} />,
            Role: member.role,
            Rank: member.rank,
            Zone: member.zone,
            Address: <span class="address">{addressOf(member.addresses)}</span>,
            Engine: member.engine,
            Version: member.version,
            Daemons: <DaemonStates member={member} />,
            Dashboard: name === status.node.name ? 'this one' : <DashboardLink member={member} />,
          }}
        />
      </Card>
      <Loaded live={detail}>{(data) => <Health detail={data} />}</Loaded>
      <Card title="History" aside={spanButtons}>
        <div class="charts">
          <Chart
            {...chart}
            title="Health score"
            metric="health_score"
            format={(score) => count(Math.round(score))}
          />
          <Chart {...chart} title="CPU" metric="cpu_percent" />
          <Chart {...chart} title="Memory" metric="memory_percent" />
          <Chart {...chart} title="Disk" metric="disk_percent" />
        </div>
      </Card>
    </>
  );
}
