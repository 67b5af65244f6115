/** The cluster as a picture: the leader in the middle, and the other members around it by zone. */

import type { VNode } from 'preact';
import { byName } from '#base/name-order.ts';
import type { MemberRow, StatusPage } from '#fleet/status/status-document.ts';
import { linkTo } from '../route.ts';
import { stateOf, toneOf } from './member-state.tsx';

/** Further members are listed below the picture. Voters and members in trouble come first. */
const ringMax = 8;
const nameCharactersMax = 16;

interface Placed {
  readonly member: MemberRow;
  readonly x: number;
  readonly y: number;
}

const titleOf = (member: MemberRow): string =>
  `${member.name}: ${member.role} in zone ${member.zone}, ${stateOf(member)}`;

function Member({
  member,
  x,
  y,
  leads,
  showsZone,
}: Placed & { leads: boolean; showsZone: boolean }): VNode {
  const { name, role, zone, state, score } = member;
  const radius = leads ? 33 : 23;
  const isAlive = state === 'alive';
  const duty = leads ? 'leader' : member.draining ? 'draining' : role;
  const note = isAlive ? duty : stateOf(member);
  return (
    <a
      href={linkTo('nodes', { name })}
      class={`member ${isAlive && member.draining ? 'warn' : toneOf(member)}`}
    >
      <title>{titleOf(member)}</title>
      <g transform={`translate(${x} ${y})`}>
        {leads && <circle r={radius + 9} class="halo" />}
        <circle r={radius} class="disc" />
        <circle
          r={radius}
          class="score"
          pathLength={100}
          stroke-dasharray={isAlive ? `${score ?? 0} 100` : '4 4.33'}
          transform="rotate(-90)"
        />
        <text class={leads ? 'figure large' : 'figure'} dy="0.35em">
          {isAlive ? (score ?? '?') : '×'}
        </text>
        <text class="name" y={radius + (leads ? 26 : 19)}>
          {name.length > nameCharactersMax ? `${name.slice(0, nameCharactersMax - 1)}…` : name}
        </text>
        <text class="role" y={radius + (leads ? 41 : 34)}>
          {showsZone ? `${note} · ${zone.slice(0, 12)}` : note}
        </text>
      </g>
    </a>
  );
}

export function ClusterMap({ status }: { status: StatusPage }): VNode {
  const { leader: leading, voters } = status.election;
  const votes = (member: MemberRow): boolean => voters.some(({ name }) => name === member.name);
  const urgency = (member: MemberRow): number =>
    2 * Number(votes(member)) + Number(toneOf(member) !== 'good');
  const leader = status.members.find(({ name }) => name === leading?.name);
  const others = status.members
    .filter((member) => member !== leader)
    .sort((a, b) => urgency(b) - urgency(a));
  const ring = others
    .slice(0, ringMax)
    .sort((a, b) => byName(a.zone, b.zone) || byName(a.name, b.name))
    .map((member, at, { length }): Placed => {
      const angle = ((2 * at + 1) * Math.PI) / length - Math.PI / 2;
      return { member, x: 170 * Math.cos(angle), y: 138 * Math.sin(angle) };
    });
  const showsZone = status.members.some(({ zone }) => zone !== 'default');
  const top = Math.min(-20, ...ring.map(({ y }) => y)) - 34;
  const bottom = Math.max(20, ...ring.map(({ y }) => y)) + 66;
  const side = Math.max(120, ...ring.map(({ x }) => Math.abs(x))) + 65;
  const rest = Map.groupBy(others.slice(ringMax), ({ zone }) => zone);
  return (
    <>
      <svg class="map" viewBox={`${-side} ${top} ${2 * side} ${bottom - top}`}>
        <title>The members around their leader</title>
        {leader &&
          ring.map(({ member, x, y }) => (
            <line
              key={member.name}
              x2={x}
              y2={y}
              class={member.state !== 'alive' ? 'link lost' : votes(member) ? 'link votes' : 'link'}
            />
          ))}
        {ring.map((placed) => (
          <Member key={placed.member.name} {...placed} leads={false} showsZone={showsZone} />
        ))}
        {leader ? (
          <Member member={leader} x={0} y={0} leads showsZone={showsZone} />
        ) : (
          <text class="name">no leader</text>
        )}
      </svg>
      {[...rest].map(([zone, members]) => (
        <p key={zone} class="badges">
          <span class="muted">Zone {zone}</span>
          {members.map((member) => (
            <a
              key={member.name}
              href={linkTo('nodes', { name: member.name })}
              class={`badge ${toneOf(member)}`}
              title={titleOf(member)}
            >
              {member.name}
            </a>
          ))}
        </p>
      ))}
      <p class="muted legend">
        A solid line joins a voter. The ring and its number are the health score.
      </p>
    </>
  );
}
