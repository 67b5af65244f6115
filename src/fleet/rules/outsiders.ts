/** Decides which machines outside the cluster can reach its daemons. */
import type { PeerId } from '../../base/brand.ts';
import type { Departure } from '../../wire/configuration.ts';
import { changesSecret, isMadeAfter } from '../../wire/key-marks.ts';

export interface KeyFacts {
  /** The network key that members send. */
  readonly key: string;
  /** Oldest first. */
  readonly departed: readonly Pick<Departure, 'peerId' | 'name' | 'how'>[];
  readonly isRevoked: (peer: PeerId) => boolean;
  readonly hasFederation: boolean;
  readonly hasPrivateKubo: boolean;
}

/** The names of the forgotten and revoked machines, by what they know. */
export interface KeyHolders {
  readonly ofKey: readonly string[];
  /** The machines that know ipfs-cluster's secret, but not the network key. */
  readonly ofSecret: readonly string[];
  readonly shutOut: readonly string[];
}

/** A machine that has left stopped its daemons itself, so it counts only once it is revoked. */
export function keyHoldersOf(facts: KeyFacts): KeyHolders {
  const { key, departed, isRevoked, hasFederation, hasPrivateKubo } = facts;
  const namesIn = (some: KeyFacts['departed']): string[] =>
    some
      .filter(({ how, peerId }) => how === 'forgotten' || isRevoked(peerId))
      .map(({ name }) => name);
  if (!hasFederation && !hasPrivateKubo) return { ofKey: [], ofSecret: [], shutOut: [] };
  const count = departed.findLastIndex(({ peerId }) => isMadeAfter(key, peerId)) + 1;
  const ofKey = namesIn(departed.slice(count));
  const earlier = namesIn(departed.slice(0, count));
  return hasFederation && !changesSecret(key)
    ? { ofKey, ofSecret: earlier, shutOut: [] }
    : { ofKey, ofSecret: [], shutOut: earlier };
}

/**
 * The connected peers that belong to no member. `unnamed` is the number of members' daemons whose
 * ids are not known. While those could explain all other peers, none is accused.
 */
export function strangersAmong(
  connected: Iterable<string>,
  known: ReadonlySet<string>,
  unnamed: number,
): string[] {
  const others = [...connected].filter((id) => !known.has(id));
  return others.length > unnamed ? others.sort() : [];
}
