/**
 * Applies commands for the federation's secret and its members' daemons. The secret is set once, by
 * the first such command in the log. A member's rows are removed with the member.
 */
import type { CommandOf, CommandResult } from '../wire/command.ts';
import { type ApplyContext, conflict, done, refused } from './apply-context.ts';

export function applyFederation(
  context: ApplyContext,
  { secret }: CommandOf<'federation.found'>,
): CommandResult {
  const { tables, index } = context;
  const known = tables.federation.get(1);
  if (known !== null) return conflict(context, 'the federation', known.at_index);
  tables.federation.put({ one: 1, secret, at_index: index }, null);
  return done(context, index);
}

export function applyFederationPeer(
  context: ApplyContext,
  { node, kind, peerId, addresses }: CommandOf<'federation-peer.put'>,
): CommandResult {
  const { tables, index } = context;
  if (tables.members.get(node) === null)
    return refused(context, 'not-found', `${node} is no member, so it has no cluster daemon`);
  const old = tables.federationPeers.get(node);
  const row = { node, kind, peer_id: peerId, addresses: JSON.stringify(addresses) };
  tables.federationPeers.put({ ...row, at_index: index }, old);
  return done(context, index);
}
