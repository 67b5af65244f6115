/** Keeps the leader's list of the nodes that take new copies. Many writes share one question. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Ms, PeerId } from '../base/brand.ts';
import type { TakersAnswer } from '../wire/node-message.ts';

/** A list is used for this long, and renewed in the background after half of that. */
const listLastsMs: Ms = 1000;
/** A caller goes on without a list if the leader does not answer within this time. */
const patienceMs: Ms = 100;
const noTakers: TakersAnswer = { term: 0, takers: [] };

export interface TakerListDeps {
  /** Gives null if no leader answers. One of an older release never does. */
  readonly askLeader: () => Promise<TakersAnswer | null>;
  /** Reads the local catalog, which may be newer than the leader's list. */
  readonly isDraining: (peer: PeerId) => boolean;
}

export function createTakerList(
  { askLeader, isDraining }: TakerListDeps,
  onRenewed: (list: TakersAnswer) => void = () => undefined,
): () => Promise<TakersAnswer> {
  let list = noTakers;
  let listedMs: Ms = -Infinity;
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
    if (ageMs() >= listLastsMs / 2)
      renewal ??= Promise.race([renew(), sleep(patienceMs, undefined, { ref: false })]);
    if (ageMs() >= listLastsMs) await renewal;
    if (ageMs() >= listLastsMs) return noTakers;
    return { term: list.term, takers: list.takers.filter(({ peer }) => !isDraining(peer)) };
  };
}
