/**
 * Gossips this node's member record with its addresses. The record is only a hint, and it is
 * repeated periodically.
 */

import type { Ms } from '#base/brand.ts';
import { mostUseful } from '#base/system/own-addresses.ts';
import { ownRelease } from '#base/system/release.ts';
import { version } from '#base/system/version.ts';
import { encodeGossip } from '#base/wire/cluster/gossip.ts';
import { republishIntervalMs } from '#base/wire/cluster/gossip-pace.ts';
import type { Provider } from '#base/wire/provider.ts';
import type { Node } from './node.ts';

const announceEveryMs: Ms = 60_000;

export const announceAgainMs = (members: number): Ms =>
  republishIntervalMs(announceEveryMs, members);

interface Announced {
  readonly provider: Provider | null;
  readonly statusUrl: string | null;
  readonly fallback: string | null;
}

export function announce(
  node: Pick<Node, 'trust' | 'mesh'>,
  { provider, statusUrl, fallback }: Announced,
  onFailure: (text: string, error: unknown) => void,
): void {
  const { text, member } = node.trust.own();
  const { name, role, zone } = member;
  const body = encodeGossip('members', {
    type: 'member',
    name,
    role,
    zone,
    addresses: mostUseful(node.mesh.addresses(), 16),
    statusUrl,
    content: provider && {
      ...provider,
      tls: true,
      addresses: [...provider.addresses],
      callers: [...(provider.callers ?? [])],
    },
    version,
    ...(fallback !== null && { fallback }),
    release: ownRelease,
    incarnation: node.mesh.incarnation,
    certificate: text,
  });
  node.mesh
    .publish('members', body)
    .catch((error: unknown) => onFailure('the member record was not published', error));
}
