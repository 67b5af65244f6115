/**
 * Checks against the model disks that the files of the journal keep a copy.
 * - No node drops a state while no disk has that one or a later one, unless a fault has only just
 *   taken it.
 * - A node that may stop is not the only one with the edits from before the question.
 */
import type { CidText, LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { StopImpact } from '#replication/leader/api.ts';
import { isSafeToStop } from './copy-checks.ts';
import { type EditChecksDeps, journal } from './edit-checks.ts';
import type { ModelDisk } from './model-disk.ts';
import { statePrefix } from './model-folders.ts';

export interface NameCopyChecks {
  onDrop(peer: PeerId, cid: CidText): void;
  /** `index` is the leader's applied one. Returns the function that checks the answer. */
  onStopAsked(peer: PeerId, index: LogIndex): (impact: StopImpact) => void;
}

/** A proof, its re-hash and the release that relies on it. */
const provedMs: Ms = 10_000;

/** Includes the copies that a fault has taken after `sinceMs`. */
const statesOn = (disk: ModelDisk, sinceMs: Ms): CidText[] =>
  [...disk.rows.keys(), ...disk.heldMs.keys()].filter((cid) => {
    const wasHeld = (disk.heldMs.get(cid) ?? -Infinity) > sinceMs && !disk.unpinned.has(cid);
    return cid.startsWith(statePrefix) && (disk.rows.get(cid)?.state === 'pinned' || wasHeld);
  });

export function createNameCopyChecks(deps: EditChecksDeps): NameCopyChecks {
  const { world, catalog, folders, disks } = deps;

  const currentAt = (index: LogIndex): CidText | undefined =>
    catalog.query(index, 'names.get', { name: journal })?.versions[0].cid;

  function includes(later: CidText, earlier: CidText): boolean {
    const files = folders.filesOf(later);
    return folders.filesOf(earlier).every((file, at) => files[at] === file);
  }

  /** Whether the journal still has the files of this state. */
  function isWanted(cid: CidText): boolean {
    const current = currentAt(world.log.history().length);
    return current !== undefined && folders.filesOf(cid).length > 0 && includes(current, cid);
  }

  const copiesOf = (cid: CidText, sinceMs: Ms = -Infinity): { holder: PeerId; state: CidText }[] =>
    [...disks].flatMap(([holder, disk]) =>
      statesOn(disk, sinceMs).flatMap((state) => (includes(state, cid) ? { holder, state } : [])),
    );

  return {
    onDrop: (peer, cid) => {
      if (!cid.startsWith(statePrefix) || !disks.get(peer)?.isWhole(cid) || !isWanted(cid)) return;
      const copies = copiesOf(cid, world.queue.nowMs() - provedMs);
      if (copies.every(({ holder, state }) => holder === peer && state === cid))
        world.fail('last-state-deleted', `${peer} drops ${cid}, and no node has a later state`);
    },
    onStopAsked: (peer, index) => {
      const cid = currentAt(index);
      return (impact) => {
        if (cid === undefined || !isSafeToStop(impact) || !isWanted(cid)) return;
        const holders = new Set(copiesOf(cid).map(({ holder }) => holder));
        if (holders.size === 1 && holders.has(peer) && disks.get(peer)?.isWhole(cid))
          world.fail('unsafe-stop', `${peer} may stop, but has the only copy of ${cid}`);
      };
    },
  };
}
