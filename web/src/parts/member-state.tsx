/** How a member's state is named and coloured. */

import type { VNode } from 'preact';
import { daemonStateLabel, daemonTitle } from '#base/wording/daemon-text.ts';
import { alarmLabel } from '#base/wording/health-text.ts';
import type { MemberRow } from '#fleet/status/status-document.ts';
import { unknown } from '../format.ts';
import { linkTo } from '../route.ts';
import { Badge, Meter, type Tone } from './layout.tsx';

export function toneOf({ state, health }: Pick<MemberRow, 'state' | 'health'>): Tone {
  if (state !== 'alive') return state === 'failed' ? 'bad' : state === 'left' ? 'plain' : 'warn';
  return ({ healthy: 'good', degraded: 'warn', unhealthy: 'bad', unknown: 'plain' } as const)[
    health
  ];
}

export function stateOf({ state, health }: Pick<MemberRow, 'state' | 'health'>): string {
  if (state === 'alive') return health === 'unknown' ? state : health;
  return state === 'left' ? 'stopped' : state;
}

export const MemberState = ({ member }: { member: MemberRow }): VNode => (
  <span class="badges">
    <Badge tone={toneOf(member)}>{stateOf(member)}</Badge>
    {member.draining && <Badge tone="warn">draining</Badge>}
    {member.flapping && <Badge tone="warn">flapping</Badge>}
    {member.alarms.map((alarm) => (
      <Badge key={alarm} tone="bad">
        {alarmLabel(alarm)}
      </Badge>
    ))}
  </span>
);

/** A mesh address as `host:port`; loopback only if there is no other. */
export function addressOf(addresses: readonly string[]): string | null {
  const outer = addresses.find((address) => !/^\/ip[46]\/(127\.|::1\/)/.test(address));
  const [, kind, host, , port] = (outer ?? addresses[0])?.split('/') ?? [];
  return host === undefined ? null : `${kind === 'ip6' ? `[${host}]` : host}:${port}`;
}

/** The use of a machine's processor, memory or disk. */
export const usage = (percent: number | null | undefined): VNode => (
  <Meter
    percent={percent}
    tone={(percent ?? 0) >= 90 ? 'bad' : (percent ?? 0) >= 80 ? 'warn' : 'accent'}
  />
);

const daemonTones: Readonly<Record<string, Tone>> = {
  running: 'good',
  starting: 'warn',
  stopping: 'warn',
  stopped: 'plain',
};

export const daemonTone = (state: string): Tone => daemonTones[state] ?? 'bad';

/** The daemons that a member uses, as links. `isBrief` only counts several that all run. */
export function DaemonStates(props: { member: MemberRow; isBrief?: boolean }): VNode {
  const { name, daemonStates } = props.member;
  if (daemonStates === null) return <>{unknown}</>;
  const states = Object.values(daemonStates);
  if (props.isBrief && states.length > 1 && states.every((state) => state === 'running'))
    return (
      <a class="badge good" href={linkTo('daemons', { node: name })}>
        {states.length} running
      </a>
    );
  const links = Object.entries(daemonStates).map(([type, state]) => (
    <a key={type} class={`badge ${daemonTone(state)}`} href={linkTo('daemons', { node: name })}>
      {daemonTitle(type)}: {daemonStateLabel(state)}
    </a>
  ));
  return links.length === 0 ? <span class="muted">none</span> : <span class="badges">{links}</span>;
}
