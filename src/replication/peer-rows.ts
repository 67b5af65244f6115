/**
 * The leader keeps the `peer_lists` index in step with the members and their addresses. Only a
 * material change becomes an entry, so a quiet cluster writes nothing. Rows that users wrote under
 * their own keys are left alone.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import { pagesOf } from '#base/system/pages.ts';
import type { Command, CommandResult } from '#base/wire/cluster/command.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import type { Node } from '#cluster/node/node.ts';
import type { Directory } from '#cluster/replica/peer-directory.ts';
import {
  isWrittenByLeader,
  type PeerDetails,
  type PeerRow,
  planPeerLists,
} from './plan/peer-lists.ts';

const pageLimit = 1000;
/** The prefix of an Ed25519 peer id, which every member has. Users may keep other rows here. */
const idPrefix = '12D3KooW';
const proposeTimeoutMs = 5000;
/** Rows that are proposed together cost each member one disk sync. */
const proposalsMax = 32;

export interface PeerRowsDeps {
  readonly node: Pick<Node, 'directory' | 'peers'>;
  readonly healthOf: (peer: PeerId) => PeerDetails['health'];
  readonly mayAct: () => unknown;
  readonly query: CatalogQuery;
  readonly propose: (
    command: Command,
    options: { idempotency: null; timeoutMs: number },
  ) => Promise<CommandResult>;
}

/** One round: reads the rows, proposes what differs; answers how long reading took, ms. */
export async function updatePeerRows(deps: PeerRowsDeps): Promise<Ms> {
  if (deps.mayAct() === null) return 0;
  const begunMs = performance.now();
  const { directory, peers } = deps.node;
  const { members } = directory.configuration();
  const ids = new Set(members.map((member) => member.peerId));
  const rows: PeerRow[] = [];
  const range = { index: 'peer_lists', prefix: idPrefix, limit: pageLimit } as const;
  for await (const page of pagesOf((after) => deps.query('index.list', { ...range, after })))
    rows.push(...page.entries.filter((row) => ids.has(row.key) || isWrittenByLeader(row)));
  const readMs = performance.now() - begunMs;
  const details = members.flatMap((member) =>
    detailsOf(directory, member.peerId, deps.healthOf(member.peerId)),
  );
  const commands = planPeerLists({ rows, facts: details, members: ids });
  for (let at = 0; at < commands.length && deps.mayAct() !== null; at += proposalsMax) {
    const proposals = commands
      .slice(at, at + proposalsMax)
      // A member that keeps changing is rate-limited and gets its newest row in a later round.
      .filter(
        (command) => command.type !== 'index.put' || peers.pace.take(command.key, 'peer_lists'),
      )
      .map((command) => deps.propose(command, { idempotency: null, timeoutMs: proposeTimeoutMs }));
    await Promise.all(proposals);
  }
  return readMs;
}

/** A member's details; empty until it has reported them. */
function detailsOf(
  directory: Directory,
  peer: PeerId,
  health: PeerDetails['health'],
): PeerDetails[] {
  const { certificate, addresses, statusUrl, version, content } = directory.infoOf(peer);
  if (certificate === null || version === null || addresses.length === 0) return [];
  return [
    {
      peer,
      name: certificate.name,
      role: certificate.role,
      zone: certificate.zone,
      addresses,
      contentPeer: content?.peerId ?? null,
      contentAddresses: content?.addresses ?? [],
      statusUrl,
      version,
      health,
    },
  ];
}
