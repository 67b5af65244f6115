/**
 * Gives a pin of ipfs-cluster exactly the named peers, in one write. A plain pin can't do that: the
 * service keeps the current peers, or drops random ones. But `pin-update` copies the peers and
 * options of another pin. So a placeholder is pinned on the new peers, copied and removed.
 *
 * No content has a placeholder's CID. If a kubo could pin it, its peer would call kubo's
 * `pin/update` for the real pin, which has no time limit and does not fetch raw leaves.
 */

import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { CID } from 'multiformats/cid';
import { create as createDigest } from 'multiformats/hashes/digest';
import { sha256 } from 'multiformats/hashes/sha2';
import { rawCode } from '#content/ipld/cid-text.ts';
import {
  allocationSchema,
  type ClusterAllocation,
  isOurs,
  markName,
  movingMarks,
  repin,
  unpin,
} from '#daemons/cluster/rest.ts';
import type { DaemonClient } from '#daemons/daemon-client.ts';

/** The first half of a placeholder's digest. The rest is random. */
const digestStart = Buffer.from('bellwether: move');

function newPlaceholder(): string {
  const digest = Buffer.concat([digestStart, randomBytes(digestStart.length)]);
  return CID.createV1(rawCode, createDigest(sha256.code, digest)).toString();
}

/** The multibase letter, and the CID's header and `digestStart` in base32. */
const placeholderStart = newPlaceholder().slice(0, 33);

export const isPlaceholder = (cid: string): boolean => cid.startsWith(placeholderStart);

/** The pin during a move. Its mark keeps every release from taking it for a user's wish. */
export const movingPin = (known: ClusterAllocation, copies: number): ClusterAllocation => ({
  ...known,
  replication_factor_min: copies,
  replication_factor_max: copies,
  metadata: {
    ...known.metadata,
    [markName]: isOurs(known) ? movingMarks.ours : movingMarks.theirs,
  },
});

interface Reallocation {
  /** The `movingPin` to write. */
  readonly moving: ClusterAllocation;
  readonly peers: readonly string[];
  /** Asked just before the pin itself is written. */
  readonly mayWrite: () => Promise<boolean>;
}

/** Returns whether the pin has moved. It keeps the mark until the caller writes it again. */
export async function reallocate(
  client: DaemonClient,
  { moving, peers, mayWrite }: Reallocation,
  signal: AbortSignal,
): Promise<boolean> {
  const cid = newPlaceholder();
  const placed = await repin(client, { ...moving, cid }, peers, signal);
  // The service substitutes another peer for one that has just gone.
  const isExact = isDeepStrictEqual(new Set(placed.allocations), new Set(peers));
  const moves = isExact && (await mayWrite());
  if (moves)
    await client.json(allocationSchema, {
      method: 'POST',
      path: `/pins/${encodeURIComponent(moving.cid)}`,
      query: { 'pin-update': cid },
      signal,
    });
  // After a failure, the mirror finds the placeholder in the pinset and removes it.
  await unpin(client, cid, signal);
  return moves;
}
