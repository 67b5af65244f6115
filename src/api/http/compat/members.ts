/** Our members as the peers that the compatible ports show. */
import { AgentError } from '#base/error.ts';
import type { MemberRow } from '#fleet/status/status-document.ts';
import type { Agent } from '../agent.ts';

export async function peersOf(
  agent: Pick<Agent, 'status'>,
): Promise<{ self: MemberRow; peers: MemberRow[] }> {
  const { members, node } = await agent.status();
  const self = members.find(({ peerId }) => peerId === node.peerId);
  if (self === undefined) throw new AgentError('unavailable', 'this node has not joined yet');
  return { self, peers: members.filter(({ role }) => role === 'master' || role === 'worker') };
}

export const isUp = ({ state }: MemberRow): boolean => state === 'alive' || state === 'suspect';

export const addressesOf = ({ addresses, peerId }: MemberRow): string[] =>
  addresses.map((address) => (address.includes('/p2p/') ? address : `${address}/p2p/${peerId}`));
