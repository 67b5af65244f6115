/** Says why a member leads or does not, from the ballot of the present term. */
import type { VNode } from 'preact';
import { whyNotSentence } from '#base/wording/election-text.ts';
import type { MemberRow, StatusPage } from '#fleet/status/status-document.ts';
import { get, urlOf } from '../api.ts';
import { usePolled } from '../live.ts';
import { Loaded } from '../parts/layout.tsx';

interface Won {
  readonly election: { ballot: { transfer: boolean }; granted: readonly string[] } | null;
}

async function explain(
  { members, election: { leader, term } }: StatusPage,
  member: MemberRow,
): Promise<string> {
  const { election } = await get<Won>('v1/why/leader');
  if (election === null) return `The ballot of term ${term} has not reached this node yet.`;
  if (member.name !== leader?.name) {
    const { code } = await get<{ code: string }>(urlOf(['v1', 'why', 'members', member.name]));
    return whyNotSentence(member, { code, term, leader: leader?.name ?? 'Nobody' });
  }
  const names = election.granted.map(
    (peer) => members.find(({ peerId }) => peerId === peer)?.name ?? peer,
  );
  const how = election.ballot.transfer ? 'took over from the previous leader' : 'won the election';
  return `It leads: it ${how} in term ${term}, with the votes of ${names.join(', ')}.`;
}

export function WhyNot({ status, member }: { status: StatusPage; member: MemberRow }): VNode {
  const { leader, term } = status.election;
  const key = leader && `${member.name} ${member.state} ${leader.name} ${term}`;
  const text = usePolled(key, 3000, async () => ({ text: await explain(status, member) }));
  if (key === null) return <p>Nobody leads now.</p>;
  return <Loaded live={text}>{(data) => <p>{data.text}</p>}</Loaded>;
}
