/**
 * Chooses the holders of an add before its first block is stored, so that they can receive blocks
 * at once, and again when its size is known. All adds of a node share the leader's list of takers.
 */

import type { CidText, PeerId, Term } from '#base/brand.ts';
import type { Taker } from '#base/wire/cluster/node-message.ts';
import type { Rule, Tagged } from '#base/wire/files/pin-rule.ts';
import type { Predecessor } from '#cluster/catalog/fleet/query-fleet.ts';
import type { Copies } from '#cluster/catalog/pins/pin-request.ts';
import type { AddedItem } from '#content/api.ts';
import { createAddShares } from './plan/add-shares.ts';
import { firstPeersOf } from './plan/first-allocation.ts';
import { bytesOn } from './plan/placement.ts';
import { createTakerList, type TakerListDeps } from './taker-list.ts';

/** Content of this size is usually one block, and the search for an earlier version can wait. */
const smallBytesMax = 64 * 1024;

export interface AddPlacementDeps extends TakerListDeps {
  readonly self: PeerId;
  readonly members: () => Promise<readonly (Tagged & { readonly peerId: PeerId })[]>;
  /** The pin that a new one of this name replaces, or null. */
  readonly predecessorOf: (name: string, replaces?: CidText) => Promise<Predecessor | null>;
}

export interface AddPlacement {
  /** The other nodes that are sent the blocks as they are cut. */
  readonly others: readonly PeerId[];
  /** The allocation of content with this size; no peers if the leader is to make it. */
  settle(
    size: Pick<AddedItem, 'bytes' | 'blocks'>,
  ): Promise<{ readonly peers: readonly PeerId[]; readonly term: Term }>;
  /** The add has ended. Unless it was settled, it counts for no node. */
  end(): void;
}

export interface AddRequest extends Copies {
  readonly on?: Rule | undefined;
  readonly name: string;
  /** This node keeps a copy if it can, although it has had its share. */
  readonly staysHere?: boolean | undefined;
  readonly replaces?: CidText | undefined;
  /** The earlier version probably has none of its blocks. */
  readonly isFresh?: boolean | undefined;
  /** null if the size is unknown. */
  readonly bytesTotal: number | null;
}

export type PlaceAdd = (request: AddRequest) => Promise<AddPlacement>;

export function createAddPlacer(deps: AddPlacementDeps): PlaceAdd {
  const { self } = deps;
  const shares = createAddShares(self);
  const currentList = createTakerList(deps, ({ takers }) => shares.setTakers(takers));

  /** Only a rule needs the takers' names and tags. */
  async function taggedOf(on: Rule | undefined): Promise<(taker: Taker) => Taker & Tagged> {
    const members = on?.length ? await deps.members() : [];
    return (taker) => {
      const { name = '', tags = {} } = members.find(({ peerId }) => peerId === taker.peer) ?? {};
      return { ...taker, name, tags };
    };
  }

  return async ({ name, replaces, isFresh, bytesTotal, staysHere = false, ...policy }) => {
    const tagged = await taggedOf(policy.on);
    const isSmall = bytesTotal !== null && bytesTotal <= smallBytesMax;
    let predecessor = isSmall ? null : await deps.predecessorOf(name, replaces);
    let takeBack: (() => void)[] = [];

    function end(): void {
      for (const undo of takeBack.splice(0)) undo();
    }

    /** Chooses anew, and counts the bytes as given. `ready` have been sent the blocks. */
    function choose(takers: readonly Taker[], bytes: number, ready: readonly PeerId[]): PeerId[] {
      end();
      const peers = firstPeersOf(takers.map(tagged), {
        ...policy,
        predecessor,
        bytes,
        holders: [self, ...ready],
        preferred: staysHere ? [self, ...ready] : ready,
        scoreOf: (taker) => shares.scoreOf(taker, bytes),
      });
      const request = { bytes, predecessor, strays: new Set<PeerId>() };
      takeBack = takers
        .filter(({ peer }) => peers.includes(peer))
        .map((taker) => shares.give(taker, bytesOn(taker.peer, request)));
      return peers;
    }

    const first = (await currentList()).takers.map((taker) => ({ ...taker }));
    const chosen = choose(first, bytesTotal ?? 0, []);
    // Only blocks that are new here are sent. Without the earlier version that would be all of
    // them, so its holders then fetch what they lack.
    const fetching =
      !isFresh && predecessor?.peers.includes(self) === false ? predecessor.peers : [];
    return {
      others: chosen.filter((peer) => peer !== self && !fetching.includes(peer)),
      settle: async ({ bytes, blocks }) => {
        if (isSmall && blocks > 1) predecessor = await deps.predecessorOf(name, replaces);
        const { term, takers } = await currentList();
        // The blocks that they have received meanwhile have reduced their free space.
        const hasRoom = ({ peer, bytesFree }: Taker): boolean =>
          peer === self || bytesFree >= bytes;
        const ready = first.filter((one) => chosen.includes(one.peer) && hasRoom(one));
        const sent = ready.map(({ peer }) => peer);
        // A chosen node that has dropped out is replaced by this one, which has the blocks.
        const isShort = takers.filter(({ peer }) => sent.includes(peer)).length < chosen.length;
        const peers = choose(
          takers,
          bytes,
          isShort || chosen.length === 0 ? [self, ...sent] : sent,
        );
        takeBack = [];
        for (const taker of takers) if (peers.includes(taker.peer)) taker.bytesFree -= bytes;
        return { peers, term };
      },
      end,
    };
  };
}
