/**
 * Remembers which unfinished pins may be stored without some damaged parts, their *holes*. So a
 * lost block costs a name one file, and not all further edits. Such a pin's first attempt stores
 * all the rest. Its later attempts seek the holes like any missing block.
 */
import type { CidText } from '#base/brand.ts';
import type { PinStatus } from '../api.ts';
import { parseCid } from '../ipld/cid-text.ts';
import { type WalkKey, walkKey } from '../ipld/dag-walk.ts';

export interface Holes {
  /** Whether the pin has been allowed exactly these. */
  has(cid: CidText, holes: readonly CidText[]): boolean;
  allow(cid: CidText, holes: readonly CidText[]): void;
  /** The links that the pin's next attempt leaves out, if any. */
  toSkip(cid: CidText): ReadonlySet<WalkKey> | undefined;
  restStored(cid: CidText): void;
  statusOf(cid: CidText): Pick<PinStatus, 'lacksOnlyHoles'>;
  forget(cid: CidText): void;
}

export function createHoles(): Holes {
  const allowed = new Map<CidText, readonly CidText[]>();
  const stored = new Set<CidText>();
  return {
    has: (cid, holes) => allowed.get(cid)?.join() === holes.join(),
    allow: (cid, holes) => {
      allowed.set(cid, holes);
      stored.delete(cid);
    },
    toSkip: (cid) => {
      const holes = stored.has(cid) ? undefined : allowed.get(cid);
      return holes && new Set(holes.map((hole) => walkKey(parseCid(hole, 'hole').toV1())));
    },
    restStored: (cid) => void stored.add(cid),
    statusOf: (cid) => (stored.has(cid) ? { lacksOnlyHoles: true } : {}),
    forget: (cid) => {
      allowed.delete(cid);
      stored.delete(cid);
    },
  };
}
