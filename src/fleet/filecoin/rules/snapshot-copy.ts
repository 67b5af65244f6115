/** The one snapshot that a node has on its disk: what is known of it, and how long it stays. */
import type { Ms } from '#base/brand.ts';
import type { SnapshotOffer } from '#base/wire/fleet/snapshot-message.ts';

/** A file that no renewal has used for this long is deleted. */
export const copyLastsMs: Ms = 86_400_000;
/** Three days on mainnet. A node with an older snapshot would need days to catch up. */
export const staleEpochs = 8640;

/** What the verification has read from a snapshot. */
export interface SnapshotHead {
  readonly genesis: string;
  readonly height: number;
  readonly cids: readonly string[];
}

export type CopyStatus =
  | 'partial'
  /** It has all its bytes, and has yet to pass the checks. */
  | 'whole'
  /** It is stale, or on no synced node's chain. Only a forced order uses it. */
  | 'doubted'
  | 'verified'
  /** This node is renewed, and keeps it for the next member of the round. */
  | 'spare';

export interface SnapshotCopy {
  readonly status: CopyStatus;
  /** The key of its origin, which may be that of another member's plan. */
  readonly key: string;
  /** The operator's own file, which is never deleted. null for the agent's download. */
  readonly path: string | null;
  /** The member, file or URL that it has last come from, for people. */
  readonly source: string;
  /** The member that sends its verified file. */
  readonly holder: string | null;
  /** The URL behind all redirects. A "latest" URL leads to another file every hour. */
  readonly url: string | null;
  /** The start of the last renewal that has downloaded into it. */
  readonly orderedAt: string | null;
  readonly version: string | null;
  readonly bytesTotal: number | null;
  /** An estimate, until `head` is known. */
  readonly unpackedBytes: number;
  readonly head: SnapshotHead | null;
  /** The check that it has passed only by force, or for lack of a synced node. */
  readonly warning: string | null;
}

/** `tipHeight` is the height that the network should have by now, or null if nothing tells. */
export const isStale = (height: number, tipHeight: number | null): boolean =>
  tipHeight !== null && tipHeight - height > staleEpochs;

/** What a node tells the members that look for a snapshot, while it renews or keeps a spare. */
export function offerOf(copy: SnapshotCopy | null): SnapshotOffer | null {
  if (copy === null || (copy.status !== 'verified' && copy.status !== 'spare')) return null;
  const { key, head, bytesTotal, unpackedBytes } = copy;
  const version = copy.version ?? head?.cids[0];
  if (head === null || bytesTotal === null || version === undefined) return null;
  return { key, version, bytesTotal, unpackedBytes, genesis: head.genesis, height: head.height };
}

export interface IdleCopy {
  readonly unusedMs: Ms;
  readonly freeBytes: number;
  readonly reserveBytes: number;
}

/** For a file that no renewal uses now. It only saves a download, so it gives way to Lotus. */
export const isDispensable = ({ unusedMs, freeBytes, reserveBytes }: IdleCopy): boolean =>
  unusedMs > copyLastsMs || freeBytes < reserveBytes;
