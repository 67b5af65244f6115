/**
 * Former members, recorded in the configuration. However many members have left or were forgotten,
 * none is admitted again unless it rejoins.
 */
import type { PeerId } from '#base/brand.ts';
import {
  type Configuration,
  type Departure,
  departedKeysMax,
  departedMax,
  endOfKey,
} from '#base/wire/cluster/configuration.ts';

type Gone = Pick<Configuration, 'departed' | 'departedKeys'>;

const textOf = { left: 'has left this cluster', forgotten: 'was forgotten' };

/** Why this peer is not admitted; null if it is a member or never was one. */
export function whyGone({ departed = [], departedKeys = [] }: Gone, peer: PeerId): string | null {
  const gone = departed.find(({ peerId }) => peerId === peer);
  if (gone !== undefined) return `${gone.name} ${textOf[gone.how]}: it must join anew`;
  if (!departedKeys.includes(endOfKey(peer))) return null;
  return `${peer} left this cluster or was forgotten: it must join anew`;
}

/** The departures without this peer, which has rejoined. */
export function withoutDeparture({ departed = [], departedKeys = [] }: Gone, peer: PeerId): Gone {
  return {
    departed: departed.filter(({ peerId }) => peerId !== peer),
    departedKeys: departedKeys.filter((end) => end !== endOfKey(peer)),
  };
}

/** Adds a departure. For a peer that departs twice, the latest departure counts. */
export function departedAfter(configuration: Gone, departure: Departure | null): Gone {
  if (departure === null) return {};
  const { departed = [], departedKeys = [] } = withoutDeparture(configuration, departure.peerId);
  const all = [...departed, departure];
  const older = all.slice(0, -departedMax).map(({ peerId }) => endOfKey(peerId));
  return {
    departed: all.slice(-departedMax),
    departedKeys: [...departedKeys, ...older].slice(-departedKeysMax),
  };
}
