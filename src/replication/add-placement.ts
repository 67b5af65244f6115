/**
 * Chooses the holders of an add before its first block is stored, so that they can receive blocks
 * at once, and again when its size is known. All adds of a node share the leader's list of takers.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Ms, PeerId, Term } from '../base/brand.ts';
import type { Copies } from '../catalog/pin-request.ts';
import type { Predecessor } from '../catalog/query-fleet.ts';
import type { AddedItem } from '../content/api.ts';
import type { Taker, TakersAnswer } from '../wire/node-message.ts';
import type { Rule, Tagged } from '../wire/pin-rule.ts';
import { firstPeersOf } from './plan/first-allocation.ts';

/** A list is used for this long, and renewed in the background after half of that. */
const listLastsMs: Ms = 1000;
/** An add goes on without a list if the leader does not answer within this time. */
const patienceMs: Ms = 100;
/** Content of this size is usually one block, and the search for an earlier version can wait. */
const smallBytesMax = 64 * 1024;
const noTakers: TakersAnswer = { term: 0, takers: [] };

export interface AddPlacementDeps {
  readonly self: PeerId;
  /** Gives null if no leader answers. One of an older release never does. */
  readonly askLeader: () => Promise<TakersAnswer | null>;
  /** Reads the local catalog, which may be newer than the leader's list. */
  readonly isDraining: (peer: PeerId) => boolean;
  readonly members: () => Promise<readonly (Tagged & { readonly peerId: PeerId })[]>;
  /** The pin that a new one of this name replaces, or null. */
  readonly predecessorOf: (name: string) => Promise<Predecessor | null>;
}

export interface AddPlacement {
  /** The other nodes that are sent the blocks as they are cut. */
  readonly others: readonly PeerId[];
  /** The allocation of content with this size; no peers if the leader is to make it. */
  settle(
    size: Pick<AddedItem, 'bytes' | 'blocks'>,
  ): Promise<{ readonly peers: readonly PeerId[]; readonly term: Term }>;
}

export interface AddRequest extends Copies {
  readonly on?: Rule | undefined;
  readonly name: string;
  /** null if the size is unknown. */
  readonly bytesTotal: number | null;
}

export type PlaceAdd = (request: AddRequest) => Promise<AddPlacement>;

export function createAddPlacer(deps: AddPlacementDeps): PlaceAdd {
  const { self, askLeader, isDraining } = deps;
  let list = noTakers;
  let listedMs: Ms = -Infinity;
  /** Resolves with the answer, or when patience ends. */
  let renewal: Promise<unknown> | null = null;

  async function renew(): Promise<void> {
    list = (await askLeader()) ?? noTakers;
    listedMs = performance.now();
    renewal = null;
  }

  async function currentList(): Promise<TakersAnswer> {
    const ageMs = (): Ms => performance.now() - listedMs;
    if (ageMs() >= listLastsMs / 2)
      renewal ??= Promise.race([renew(), sleep(patienceMs, undefined, { ref: false })]);
    if (ageMs() >= listLastsMs) await renewal;
    if (ageMs() >= listLastsMs) return noTakers;
    return { term: list.term, takers: list.takers.filter(({ peer }) => !isDraining(peer)) };
  }

  /** Only a rule needs the takers' names and tags. */
  async function taggedOf(on: Rule | undefined): Promise<(taker: Taker) => Taker & Tagged> {
    const members = on?.length ? await deps.members() : [];
    return (taker) => {
      const { name = '', tags = {} } = members.find(({ peerId }) => peerId === taker.peer) ?? {};
      return { ...taker, name, tags };
    };
  }

  return async ({ name, bytesTotal, ...policy }) => {
    const tagged = await taggedOf(policy.on);
    const isSmall = bytesTotal !== null && bytesTotal <= smallBytesMax;
    let predecessor = isSmall ? null : await deps.predecessorOf(name);
    const wanted = { ...policy, seed: randomUUID() };
    const first = (await currentList()).takers.map(tagged);
    const early = { ...wanted, predecessor, bytes: bytesTotal ?? 0, holders: [self] };
    const chosen = firstPeersOf(first, early);
    // Only blocks that are new here are sent. Without the earlier version that would be all of
    // them, so its holders then fetch what they lack.
    const fetching = predecessor?.peers.includes(self) === false ? predecessor.peers : [];
    return {
      others: chosen.filter((peer) => peer !== self && !fetching.includes(peer)),
      settle: async ({ bytes, blocks }) => {
        if (isSmall && blocks > 1) predecessor = await deps.predecessorOf(name);
        const { term, takers } = await currentList();
        // The blocks that they have received meanwhile have reduced their free space.
        const ready = first.filter((one) => chosen.includes(one.peer) && one.bytesFree >= bytes);
        const holders = [self, ...ready.map(({ peer }) => peer)];
        const peers = firstPeersOf(takers.map(tagged), { ...wanted, predecessor, bytes, holders });
        for (const taker of takers) if (peers.includes(taker.peer)) taker.bytesFree -= bytes;
        return { peers, term };
      },
    };
  };
}
