/** Predicts whether writes of new content get the copies that their answer waits for. */
import type { PeerId } from '#base/brand.ts';
import { matches, type Rule, type Tagged } from '#base/wire/files/pin-rule.ts';
import { listOf, plural } from '#base/words.ts';
import { copiesNeeded } from '../catalog/pins/pin-request.ts';

/** A master or a worker. */
export interface Store extends Tagged {
  readonly peer: PeerId;
  /** `down` also stands for a store that does not work on a member that runs. */
  readonly state: 'takes' | 'down' | 'full' | 'draining';
}

/** The copies of a kind of write. */
export interface Demand {
  /** The name that has this policy; null for the cluster's default. */
  readonly name: string | null;
  readonly min: number;
  readonly on?: Rule;
}

export interface WriteFacts {
  readonly stores: readonly Store[];
  readonly demands: readonly Demand[];
}

export interface Shortage {
  readonly demand: Demand;
  readonly needed: number;
  /** The stores that the demand allows, apart from the one that is gone. */
  readonly others: readonly Store[];
  /** Enough stores would take copies if those that are down returned. */
  readonly mayPass: boolean;
}

const countIn = (stores: readonly Store[], ...states: Store['state'][]): number =>
  stores.filter(({ state }) => states.includes(state)).length;

/**
 * The writes that fail now. With `gone`, those that could use this store, and fail without it. An
 * edit still uses a draining store if it has no other.
 */
export function shortagesOf({ stores, demands }: WriteFacts, gone?: PeerId): Shortage[] {
  return demands.flatMap((demand) => {
    const allowed = stores.filter((store) => matches(demand.on, store));
    const own = allowed.filter(({ peer }) => peer === gone);
    const others = allowed.filter(({ peer }) => peer !== gone);
    const needed = copiesNeeded(demand.min, allowed.length);
    const isUnused = gone !== undefined && countIn(own, 'takes', 'draining') === 0;
    if (isUnused || countIn(others, 'takes') >= needed) return [];
    return { demand, needed, others, mayPass: countIn(others, 'takes', 'down') >= needed };
  });
}

/** Such as "new content needs 2 copies, and only w1 can take one (w2 is full)". */
export function shortageText({ demand, needed, others }: Shortage): string {
  const namesIn = (state: Store['state']): string[] =>
    others.flatMap((store) => (store.state === state ? store.name : [])).sort();
  const causes = (['down', 'full', 'draining'] as const).flatMap((state) => {
    const names = namesIn(state);
    return names.length === 0 ? [] : `${listOf(names)} ${names.length > 1 ? 'are' : 'is'} ${state}`;
  });
  const takers = namesIn('takes');
  const what = demand.name === null ? 'new content' : `a write to @${demand.name}`;
  const who = takers.length === 0 ? 'no node' : `only ${listOf(takers)}`;
  const why = causes.length === 0 ? '' : ` (${causes.join('; ')})`;
  return `${what} needs ${plural(needed, 'copy', 'copies')}, and ${who} can take one${why}`;
}

/** A store with less room cannot take a block of the usual size. */
export const roomBytesMin = 1024 * 1024;

export interface StoreEvidence {
  readonly isDown: boolean;
  /** Why the leader does not count its copies, if it does not. */
  readonly cause: string | undefined;
  readonly isDraining: boolean;
  readonly isFull: boolean;
}

export function storeStateOf({ isDown, cause, isDraining, isFull }: StoreEvidence): Store['state'] {
  if (isDraining) return 'draining';
  if (isDown || cause === 'store-down') return 'down';
  return isFull ? 'full' : 'takes';
}
