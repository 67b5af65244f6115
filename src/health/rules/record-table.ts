/**
 * The newest health record of every member, whatever way it came: newer by (incarnation, beat)
 * replaces older, never the other way round, and who is no member any more is forgotten.
 */
import type { Ms, PeerId } from '../../base/brand.ts';
import { type Beat, isOlder } from './accusations.ts';

export interface Held<R extends Beat> {
  readonly record: R;
  /** Monotonic instant at which it was said, as far as is known. */
  readonly atMs: Ms;
}

export interface RecordTable<R extends Beat> {
  setMembers(peers: readonly PeerId[]): void;
  /** False if it is no news, or of nobody that counts. */
  take(peer: PeerId, record: R, saidMs: Ms): boolean;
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
    take: (peer, record, saidMs) => {
      const known = held.get(peer);
      if (!members.has(peer) || (known !== undefined && !isOlder(known.record, record)))
        return false;
      held.set(peer, { record, atMs: saidMs });
      return true;
    },
    of: (peer) => held.get(peer) ?? null,
  };
}
