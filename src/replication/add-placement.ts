/**
 * Chooses the holders of an add before its first block is stored, so that they can receive blocks
 * at once, and again when its size is known. All adds of a node share the leader's list of takers.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Ms, PeerId, Term } from '../base/brand.ts';
import type { Copies } from '../catalog/pin-request.ts';
import type { TakersAnswer } from '../wire/node-message.ts';
import { firstPeersOf } from './plan/first-allocation.ts';

/** A list is used for this long, and renewed in the background after half of that. */
const listLastsMs: Ms = 1000;
/** An add goes on without a list if the leader does not answer within this time. */
const patienceMs: Ms = 100;
const noTakers: TakersAnswer = { term: 0, takers: [] };

export interface AddPlacementDeps {
  readonly self: PeerId;
  /** Gives null if no leader answers. One of an older release never does. */
  readonly askLeader: () => Promise<TakersAnswer | null>;
  /** By the local catalog, which may be newer than the list. */
  readonly isDraining: (peer: PeerId) => boolean;
}

export interface AddPlacement {
  /** The other nodes that will probably hold a copy. */
  readonly others: readonly PeerId[];
  /** The allocation of content with this size; no peers if the leader is to make it. */
  settle(bytes: number): Promise<{ readonly peers: readonly PeerId[]; readonly term: Term }>;
}

/** `bytesTotal` is null if the size is unknown. */
export type PlaceAdd = (copies: Copies, bytesTotal: number | null) => Promise<AddPlacement>;

export function createAddPlacer({ self, askLeader, isDraining }: AddPlacementDeps): PlaceAdd {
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

  return async (copies, bytesTotal) => {
    const wanted = { ...copies, seed: randomUUID() };
    const first = (await currentList()).takers;
    const chosen = firstPeersOf(first, { ...wanted, bytes: bytesTotal ?? 0, holders: [self] });
    return {
      others: chosen.filter((peer) => peer !== self),
      settle: async (bytes) => {
        const { term, takers } = await currentList();
        // The blocks that they have received meanwhile have reduced their free space.
        const ready = first.filter((one) => chosen.includes(one.peer) && one.bytesFree >= bytes);
        const holders = [self, ...ready.map(({ peer }) => peer)];
        const peers = firstPeersOf(takers, { ...wanted, bytes, holders });
        for (const taker of takers) if (peers.includes(taker.peer)) taker.bytesFree -= bytes;
        return { peers, term };
      },
    };
  };
}
