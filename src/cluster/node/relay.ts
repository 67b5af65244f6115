/**
 * Carries an operator's request to another member over the mesh. The asked node decides by the
 * sender's certificate, since a sender can claim any caller: a leecher may ask nothing, and only a
 * master may ask for what needs the scope `admin`. The caller's token is never sent, because the
 * other node could use it.
 */
import type { PeerId } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import { startingError } from '../membership/peer-service.ts';
import { unknownMember } from '../replica/unknown-member.ts';
import type { Node } from './node.ts';

export interface RelayNode {
  readonly self: PeerId;
  readonly mesh: Pick<Node['mesh'], 'request'>;
  readonly peers: Pick<Node['peers'], 'serve'>;
  readonly directory: Pick<Node['directory'], 'byName' | 'infoOf' | 'configuration'>;
  readonly trust: Pick<Node['trust'], 'judge'>;
}

/** `adminAct` completes "only a master can", and is null for a request that needs no `admin`. */
export function checkSender(
  { trust }: Pick<RelayNode, 'trust'>,
  from: PeerId,
  adminAct: string | null,
): Certificate {
  const sender = trust.judge(from).certificate;
  if (sender === null) throw new AgentError('forbidden', 'only a member can ask another');
  const { name, role } = sender;
  if (adminAct !== null && role !== 'master')
    throw new AgentError(
      'forbidden',
      `only a master can ${adminAct} of another node, and ${name} is a ${role}; ` +
        'ask a master, or that node itself',
    );
  if (role === 'leecher')
    throw new AgentError(
      'forbidden',
      `${name} is a leecher and can't ask another node; ask through a master or worker`,
    );
  return sender;
}

export interface Relayed<Answer> {
  here(): Promise<Answer>;
  there(peer: PeerId): Promise<Answer>;
  /** For a change: what to do if the member falls silent, since it may have made the change. */
  readonly ifSilent?: string | undefined;
}

function relayError(thrown: unknown, member: string, ifSilent?: string): AgentError {
  const { code, message } = asAgentError(thrown);
  if (code === 'not-built') return startingError(member);
  if (code !== 'timeout' && code !== 'unavailable')
    return new AgentError(code, `${member}: ${message}`);
  const silent = `${member} does not answer${code === 'timeout' ? ` (${message})` : ''}`;
  return ifSilent === undefined
    ? new AgentError('unavailable', silent)
    : new AgentError('outcome-unknown', `${silent}; ${ifSilent}`);
}

/** Has the member of that name answer. An error of another member names it. */
export async function relay<Answer>(
  { self, directory }: Pick<RelayNode, 'self' | 'directory'>,
  member: string,
  { here, there, ifSilent }: Relayed<Answer>,
): Promise<Answer> {
  const peer = directory.byName(member)?.peerId;
  if (peer === undefined) throw unknownMember(member, directory.configuration().members);
  if (peer === self) return here();
  return there(peer).catch((thrown: unknown) => {
    throw relayError(thrown, member, ifSilent);
  });
}
