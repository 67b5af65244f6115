/** Decides which machines outside the cluster can reach its daemons. */
import type { PeerId } from '#base/brand.ts';
import type { Departure } from '#base/wire/cluster/configuration.ts';
import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import { changesSecret, isMadeAfter } from '#base/wire/trust/key-marks.ts';
import { networkKeysMax } from '#base/wire/trust/network-key.ts';
import { listOf } from '#base/words.ts';

export interface KeyFacts {
  /** The network key that members send. */
  readonly key: string;
  /** Oldest first. */
  readonly departed: readonly Pick<Departure, 'peerId' | 'name'>[];
  readonly isRevoked: (peer: PeerId) => boolean;
  readonly hasFederation: boolean;
  readonly hasPrivateKubo: boolean;
}

/** The names of the removed machines, by what they know. */
export interface KeyHolders {
  readonly ofKey: readonly string[];
  /** The machines that know ipfs-cluster's secret, but not the network key. */
  readonly ofSecret: readonly string[];
  readonly shutOut: readonly string[];
}

const removedBefore = ({ key, departed }: KeyFacts): number =>
  departed.findLastIndex(({ peerId }) => isMadeAfter(key, peerId)) + 1;

/** A machine that has left counts too, since anybody there can start its daemons again. */
export function keyHoldersOf(facts: KeyFacts): KeyHolders {
  const { key, departed, hasFederation, hasPrivateKubo } = facts;
  if (!hasFederation && !hasPrivateKubo) return { ofKey: [], ofSecret: [], shutOut: [] };
  const names = departed.map(({ name }) => name);
  const ofKey = names.slice(removedBefore(facts));
  const earlier = names.slice(0, removedBefore(facts));
  return hasFederation && !changesSecret(key)
    ? { ofKey, ofSecret: earlier, shutOut: [] }
    : { ofKey, ofSecret: [], shutOut: earlier };
}

/** Without private daemons the key opens no content, so only a revocation asks for a new one. */
export function rotationNeedOf(facts: KeyFacts) {
  const hasPrivateDaemons = facts.hasFederation || facts.hasPrivateKubo;
  const peers = facts.departed.map(({ peerId }) => peerId);
  const exposing = peers.slice(removedBefore(facts));
  return {
    hasPrivateDaemons,
    due: exposing.filter((peer) => hasPrivateDaemons || facts.isRevoked(peer)),
    covered: peers.slice(0, removedBefore(facts)),
  };
}

type Reported = Pick<HealthGossip, 'networkKeys' | 'setup' | 'reasons'>;

/** Why the leader must leave a rotation to the operator, or null. */
export function rotationObstacleOf(
  members: readonly { readonly name: string; readonly record: Reported | null }[],
  { hasFederation, hasPrivateKubo }: Pick<KeyFacts, 'hasFederation' | 'hasPrivateKubo'>,
): string | null {
  const runsOwn = ({ setup }: Reported): boolean =>
    Object.entries(setup?.modes ?? {}).some(
      ([type, mode]) => mode === 'external' && (type === 'ipfs' ? hasPrivateKubo : hasFederation),
    );
  const obstacles: [text: string, holds: (record: Reported) => boolean][] = [
    ['networkKeyFile is set on', ({ networkKeys }) => Boolean(networkKeys?.file)],
    ['it would cut off the external daemons on', runsOwn],
    [
      'it would cut off a follower that no agent manages, which is connected to',
      ({ reasons }) => reasons.some(({ code }) => code === 'unmanaged-peer'),
    ],
  ];
  for (const [text, holds] of obstacles) {
    const names = members.flatMap(({ name, record }) => (record && holds(record) ? name : []));
    if (names.length > 0) return `${text} ${listOf(names.slice(0, 5))}`;
  }
  const isFull = members.some(
    ({ record }) => record?.networkKeys?.accepts.length === networkKeysMax,
  );
  return isFull ? `${networkKeysMax} keys are in use, so \`network-key retire\` comes first` : null;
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
