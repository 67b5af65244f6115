/** All members with what they store and run, or one of them in detail. */
import type { VNode } from 'preact';
import type { NodeUsage } from '../../../src/client/generated/types.ts';
import { isDown } from '../../../src/monitoring/rules/incidents.ts';
import type { MemberRow, StatusPage } from '../../../src/status/status-document.ts';
import { rebalanceText } from '../../../src/wording/rebalance-text.ts';
import { count, duration, size, unknown } from '../format.ts';
import { Badge, Card, Meter, Table } from '../parts/layout.tsx';
import { DaemonStates, MemberState, toneOf } from '../parts/member-state.tsx';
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

/** A mesh address as `host:port`; loopback only if there is no other. */
function addressOf(addresses: readonly string[]): string | null {
  const outer = addresses.find((address) => !/^\/ip[46]\/(127\.|::1\/)/.test(address));
  const [, kind, host, , port] = (outer ?? addresses[0])?.split('/') ?? [];
  return host === undefined ? null : `${kind === 'ip6' ? `[${host}]` : host}:${port}`;
}

function Stored({ usage }: { usage: NodeUsage | undefined }): VNode {
  const { bytesStored = null, bytesFree = null } = usage ?? {};
  if (bytesStored === null || bytesFree === null) return <>{unknown}</>;
  const percent = (100 * bytesStored) / Math.max(1, bytesStored + bytesFree);
  return (
    <Meter percent={percent} tone={percent >= 90 ? 'bad' : 'accent'} text={size(bytesStored)} />
  );
}

function Free({ usage }: { usage: NodeUsage | undefined }): VNode {
  const fullInMs = usage?.fullInMs ?? Number.POSITIVE_INFINITY;
  return (
    <>
      {size(usage?.bytesFree)}
      {fullInMs < fullInMsMax && (
        <div class="muted">{fullInMs === 0 ? 'full' : `full in ${duration(fullInMs)}`}</div>
      )}
    </>
  );
}

function Fleet({ status }: { status: StatusPage }): VNode {
  const live = useUsage();
  const usages = new Map(live.data?.nodes.map((usage) => [usage.peerId, usage]));
  // The usage is renewed less often than the member's state.
  const currentOf = (member: MemberRow): NodeUsage | undefined =>
    isDown(member) ? undefined : usages.get(member.peerId);
  const { leader, voters } = status.election;
  const partOf = ({ name }: MemberRow): VNode => {
    if (name === leader?.name) return <Badge tone="accent">leader</Badge>;
    return <span class="muted">{voters.some((one) => one.name === name) && 'voter'}</span>;
  };
  return (
    <Card title="Members" aside={<a href={linkTo('cluster')}>Add a machine</a>}>
      <Table
        rows={status.members}
        keyOf={({ peerId }) => peerId}
        columns={{
          Name: ({ name, zone, version, addresses }) => (
            <>
              <a href={linkTo('nodes', { name })}>{name}</a>
              <div class="muted">
                {[zone !== 'default' && zone, version].filter(Boolean).join(' · ')}
              </div>
              <div class="muted address">{addressOf(addresses)}</div>
            </>
          ),
          Role: (member) => (
            <span class="badges">
              {member.role} {partOf(member)}
            </span>
          ),
          State: (member) => (
            <>
              <MemberState member={member} />
              {member.state !== 'alive' && member.lastSeenMs !== null && (
                <div class="muted">seen {duration(member.lastSeenMs)} ago</div>
              )}
            </>
          ),
          Score: (member) => (
            <Meter
              percent={isDown(member) ? null : member.score}
              tone={toneOf(member)}
              text={String(member.score)}
            />
          ),
          Pins: ({ name, peerId }) => {
            const usage = usages.get(peerId);
            if (usage === undefined) return unknown;
            return (
              <a href={linkTo('files', { view: 'copies', node: name })}>{count(usage.pins)}</a>
            );
          },
          Stored: (member) => (
            <>
              <Stored usage={currentOf(member)} />
              {member.engine && <div class="muted">engine {member.engine}</div>}
            </>
          ),
          Free: (member) => <Free usage={currentOf(member)} />,
          Daemons: (member) => <DaemonStates member={member} />,
        }}
      />
      <p class="muted">Rebalancing: {balanceText(status)}.</p>
      {live.error !== null && live.error.status !== 0 && (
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
