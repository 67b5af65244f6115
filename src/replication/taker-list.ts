/** Keeps the leader's list of the nodes that take new copies. Many writes share one question. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Ms, PeerId } from '#base/brand.ts';
import type { TakersAnswer } from '#base/wire/cluster/node-message.ts';

/** A list is used for this long, and renewed in the background after half of that. */
const listLastsMs: Ms = 1000;
/** From this distance to the leader on, a question costs an add more than an older list does. */
const farMs: Ms = 50;
const farListLastsMs: Ms = 60_000;
/** A caller goes on without a list if the leader's answer is this late. */
const patienceMs: Ms = 100;
const noTakers: TakersAnswer = { term: 0, takers: [] };

export interface TakerListDeps {
  /** Gives null if no leader answers. */
  readonly askLeader: () => Promise<TakersAnswer | null>;
  /** Reads the local catalog, which may be newer than the leader's list. */
  readonly isDraining: (peer: PeerId) => boolean;
  /** Asked only about the nodes of an older list. */
  readonly isAlive: (peer: PeerId) => boolean;
  /** The round trip to the leader; 0 if it is unknown. */
  readonly roundTripMs: () => Ms;
}

export function createTakerList(
  { askLeader, isDraining, isAlive, roundTripMs }: TakerListDeps,
  onRenewed: (list: TakersAnswer) => void = () => undefined,
): () => Promise<TakersAnswer> {
  let list = noTakers;
  let listedMs: Ms = -Infinity;
  let distanceMs: Ms = 0;
  /** Resolves with the answer, or when patience ends. */
  let renewal: Promise<unknown> | null = null;

  async function renew(): Promise<void> {
    list = (await askLeader()) ?? noTakers;
    onRenewed(list);
    listedMs = performance.now();
    renewal = null;
  }

  return async () => {
    const ageMs = (): Ms => performance.now() - listedMs;
    if (ageMs() >= listLastsMs / 2 && renewal === null) {
      distanceMs = roundTripMs();
      renewal = Promise.race([renew(), sleep(patienceMs + distanceMs, undefined, { ref: false })]);
    }
    const lastsMs = distanceMs >= farMs && list.takers.length > 0 ? farListLastsMs : listLastsMs;
    if (ageMs() >= lastsMs) await renewal;
    if (ageMs() >= lastsMs) return noTakers;
    const isFresh = ageMs() < listLastsMs;
    const takes = (peer: PeerId): boolean => !isDraining(peer) && (isFresh || isAlive(peer));
    return { term: list.term, takers: list.takers.filter(({ peer }) => takes(peer)) };
  };
}
