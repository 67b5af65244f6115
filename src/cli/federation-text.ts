/** The lines of `status` about ipfs-cluster's pinset and its followers. */

import type { Status } from '#api/client/index.ts';
import type { Ms } from '#base/brand.ts';
import { plural, sizeOf, spanOf } from '#base/words.ts';
import { clean } from './table.ts';

type Federation = Pick<NonNullable<Status['federation']>, 'mirror' | 'followers'>;

/** A younger list is not worth a line. */
const listAgeMsMin: Ms = 60_000;

function followerText({ node, pins, bytes, missing = 0 }: Federation['followers'][number]): string {
  const holds = `${node} holds ${plural(pins, 'pin')} of ipfs-cluster, ${sizeOf(bytes)} in kubo`;
  if (missing > 0) return `${holds}; it lacks ${plural(missing, 'pin')}`;
  return pins === 0 ? `${holds}; it gets those added with --everywhere` : holds;
}

/** Agents of early releases leave the followers out. */
export function federationLines(
  { mirror, followers = [] }: Federation,
  engine: string,
): [string, string][] {
  const { detail, queued, incoming = 0, removalsHeld = 0, listedAgoMs = 0 } = mirror;
  const lines: [string, string][] = [];
  // Without its service, the leader does not know how many pins wait.
  if (detail !== null) lines.push(['pinset', `changes to ipfs-cluster wait: ${clean(detail)}`]);
  else if (engine === 'ipfs-cluster' && queued > 0)
    lines.push(['pinset', `${plural(queued, 'pin')} not yet in ipfs-cluster`]);
  if (incoming > 0)
    lines.push(['pinset', `${plural(incoming, 'pin')} of ipfs-cluster not yet taken in`]);
  if (removalsHeld > 0)
    lines.push([
      'pinset',
      `${plural(removalsHeld, 'pin')} gone from ipfs-cluster and kept here; ` +
        'adopt ipfs-cluster URL --dry-run names them',
    ]);
  if (listedAgoMs >= listAgeMsMin)
    lines.push([
      'pinset',
      `last listed ${spanOf(listedAgoMs)} ago; later changes in ipfs-cluster are not known yet`,
    ]);
  for (const follower of followers) lines.push(['follower', followerText(follower)]);
  return lines;
}
