/**
 * Holds the newest health record of every member, however it arrived. A record replaces only an
 * older one, by (incarnation, beat). Records of former members are dropped.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import { type Beat, isOlder } from './accusations.ts';

export interface Held<R extends Beat> {
  readonly record: R;
  /** The monotonic instant at which it was published, as far as is known. */
  readonly atMs: Ms;
}

export interface RecordTable<R extends Beat> {
  setMembers(peers: readonly PeerId[]): void;
  /** Stores the record. Returns false if it is not newer or the peer is not a member. */
  take(peer: PeerId, record: R, publishedMs: Ms): boolean;
  of(peer: PeerId): Held<R> | null;
}

export function createRecordTable<R extends Beat>(): RecordTable<R> {
  const held = new Map<PeerId, Held<R>>();
  let members = new Set<PeerId>();
  return {
    setMembers: (peers) => {
      members = new Set(peers);
      for (const peer of held.keys()) if (!members.has(peer)) held.delete(peer);
    },
    take: (peer, record, publishedMs) => {
      const known = held.get(peer);
      if (!members.has(peer) || (known !== undefined && !isOlder(known.record, record)))
        return false;
      held.set(peer, { record, atMs: publishedMs });
      return true;
    },
    of: (peer) => held.get(peer) ?? null,
  };
}
