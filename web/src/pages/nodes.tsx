/** All members, or one of them in detail. */
import type { VNode } from 'preact';
import type { MemberRow } from '../../../src/agent/status-document.ts';
import { isDown } from '../../../src/monitoring/rules/incidents.ts';
import { duration, unknown } from '../format.ts';
import { Badge, Card, Meter, Table } from '../parts/layout.tsx';
import { MemberState, toneOf } from '../parts/member-state.tsx';
import { linkTo } from '../route.ts';
import { NodeDetail } from './node-detail.tsx';
import type { PageProps } from './page.ts';
import { WhatIf } from './what-if.tsx';

export function Nodes({ status, params }: PageProps): VNode {
  if (params.name !== undefined) return <NodeDetail status={status} name={params.name} />;
  const { leader, voters } = status.election;
  const partOf = ({ name }: MemberRow): VNode | string => {
    if (name === leader?.name) return <Badge tone="accent">leader</Badge>;
    return voters.some((voter) => voter.name === name) ? 'voter' : 'no vote';
  };
  return (
    <>
      <Card title="Members" aside={<a href={linkTo('cluster')}>Add a machine</a>}>
        <Table
          rows={status.members}
          keyOf={({ peerId }) => peerId}
          columns={{
            Name: ({ name }) => <a href={linkTo('nodes', { name })}>{name}</a>,
            State: (member) => <MemberState member={member} />,
            Score: (member) => (
              <Meter
                percent={isDown(member) ? null : member.score}
                tone={toneOf(member)}
                text={String(member.score)}
              />
            ),
            Role: ({ role }) => role,
            Election: partOf,
            Zone: ({ zone }) => zone,
            Version: ({ version }) => version ?? unknown,
            'Last seen': ({ lastSeenMs: ms }) =>
              ms === null ? 'never' : ms < 2000 ? 'now' : `${duration(ms)} ago`,
          }}
        />
      </Card>
      <WhatIf members={status.members} />
    </>
  );
}
