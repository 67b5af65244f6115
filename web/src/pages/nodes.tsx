/** All members with what they store and run, or one of them in detail. */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { NodeUsage } from '#api/client/generated/types.ts';
import { rebalanceText } from '#base/wording/rebalance-text.ts';
import { isDown } from '#fleet/monitoring/rules/situation.ts';
import type { MemberRow, StatusPage } from '#fleet/status/status-document.ts';
import { count, duration, plural, size, unknown } from '../format.ts';
import { Badge, Card, type Order, Table } from '../parts/layout.tsx';
import { addressOf, DaemonStates, MemberState, stateOf, usage } from '../parts/member-state.tsx';
import { linkTo } from '../route.ts';
import { NodeDetail } from './node-detail.tsx';
import { type PageProps, useUsage } from './page.ts';
import { WhatIf } from './what-if.tsx';

/** A forecast further ahead than this is not worth a place in the table. */
const fullInMsMax = 90 * 86_400_000;

function balanceText({ replication }: StatusPage): string {
  const rebalance = replication?.rebalance;
  if (!rebalance) return 'not known';
  return rebalanceText(rebalance) ?? (rebalance.state === 'off' ? 'off' : 'nothing to move');
}

function Free({ usage }: { usage: NodeUsage | undefined }): VNode {
  const fullInMs = usage?.fullInMs ?? Number.POSITIVE_INFINITY;
  return (
    <>
      <span>{size(usage?.bytesFree)}</span>{' '}
      {fullInMs < fullInMsMax && (
        <span class="muted">{fullInMs === 0 ? 'full' : `full in ${duration(fullInMs)}`}</span>
      )}
    </>
  );
}

type Figure = string | number | null | undefined;

/** Unknown figures come last in both directions. */
function compare(a: Figure, b: Figure, direction: number): number {
  const [isUnknown, isOtherUnknown] = [a, b].map((one) => one === null || one === undefined);
  if (isUnknown || isOtherUnknown) return Number(isUnknown) - Number(isOtherUnknown);
  if (typeof a === 'number' && typeof b === 'number') return direction * (a - b);
  return direction * String(a).localeCompare(String(b), 'en', { numeric: true });
}

function matches(member: MemberRow, filter: string): boolean {
  const { name, role, zone, version, engine, state, draining, addresses, daemonStates } = member;
  const words = [name, role, zone, version, engine, state, stateOf(member), addressOf(addresses)];
  const text = [...words, draining && 'draining', ...Object.entries(daemonStates ?? {}).flat()]
    .filter(Boolean)
    .join(' ')
    .toLowerCase();
  return filter
    .toLowerCase()
    .split(' ')
    .every((word) => text.includes(word));
}

function Fleet({ status }: { status: StatusPage }): VNode {
  const live = useUsage();
  const [filter, setFilter] = useState('');
  const [order, setOrder] = useState<Order>({ heading: 'Rank', isDescending: true });
  const usages = new Map(live.data?.nodes.map((one) => [one.peerId, one]));
  // The usage is renewed less often than the member's state.
  const currentOf = (member: MemberRow): NodeUsage | undefined =>
    isDown(member) ? undefined : usages.get(member.peerId);
  const { leader, voters } = status.election;
  const partOf = ({ name }: MemberRow): VNode => {
    if (name === leader?.name) return <Badge tone="accent">leader</Badge>;
    return <span class="muted">{voters.some((one) => one.name === name) && 'voter'}</span>;
  };
  const scoreOf = (member: MemberRow): number | null => (isDown(member) ? null : member.score);
  const figures: Readonly<Record<string, (member: MemberRow) => Figure>> = {
    Name: ({ name }) => name,
    Role: ({ role }) => role,
    Rank: ({ rank }) => rank,
    State: stateOf,
    Score: scoreOf,
    CPU: (member) => member.usage?.cpuPercent,
    Memory: (member) => member.usage?.memoryPercent,
    Disk: (member) => member.usage?.diskPercent,
    Pins: ({ peerId }) => usages.get(peerId)?.pins,
    Stored: (member) => currentOf(member)?.bytesStored,
    Free: (member) => currentOf(member)?.bytesFree,
  };
  const figureOf = figures[order.heading] ?? (() => null);
  const rows = status.members
    .filter((member) => matches(member, filter))
    .sort((a, b) => compare(figureOf(a), figureOf(b), order.isDescending ? -1 : 1));
  return (
    <Card title="Members" aside={<a href={linkTo('cluster')}>Add a machine</a>}>
      <div class="filters">
        <label class="wide">
          Filter by name, role, zone, version or state
          <input type="search" onInput={({ currentTarget }) => setFilter(currentTarget.value)} />
        </label>
      </div>
      <div class="fleet">
        <Table
          isCompact
          rows={rows}
          keyOf={({ peerId }) => peerId}
          empty="No member matches the filter."
          sorting={{ headings: Object.keys(figures), order, onChange: setOrder }}
          columns={{
            Name: ({ name, zone }) => (
              <>
                <a href={linkTo('nodes', { name })}>{name}</a>{' '}
                {zone !== 'default' && <span class="muted">{zone}</span>}
              </>
            ),
            Role: (member) => (
              <span class="badges">
                {member.role} {partOf(member)}
              </span>
            ),
            Rank: ({ rank }) => rank ?? unknown,
            State: (member) => (
              <span class="badges">
                <MemberState member={member} />
                {member.state !== 'alive' && member.lastSeenMs !== null && (
                  <span class="muted">{duration(member.lastSeenMs)}</span>
                )}
              </span>
            ),
            Score: (member) => count(scoreOf(member)),
            CPU: (member) => usage(member.usage?.cpuPercent),
            Memory: (member) => usage(member.usage?.memoryPercent),
            Disk: (member) => usage(member.usage?.diskPercent),
            Pins: ({ name, peerId }) => {
              const pins = usages.get(peerId)?.pins;
              if (pins === undefined) return unknown;
              return <a href={linkTo('files', { view: 'copies', node: name })}>{count(pins)}</a>;
            },
            Stored: (member) => size(currentOf(member)?.bytesStored),
            Free: (member) => <Free usage={currentOf(member)} />,
            Daemons: (member) => <DaemonStates member={member} isBrief />,
          }}
        />
      </div>
      <p class="muted">
        {rows.length} of {plural(status.members.length, 'member')}. Rebalancing:{' '}
        {balanceText(status)}.
      </p>
      {live.error !== null && ![0, 401].includes(live.error.status) && (
        <p class="notice warn">Pins and bytes are not current: {live.error.message}.</p>
      )}
    </Card>
  );
}

export function Nodes({ status, params }: PageProps): VNode {
  if (params.name !== undefined) return <NodeDetail status={status} name={params.name} />;
  return (
    <>
      <Fleet status={status} />
      <WhatIf members={status.members} />
    </>
  );
}
