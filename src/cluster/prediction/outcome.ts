/**
 * The one answer to "what if this goes?". The status, `what-if`, stops, drains, removals, updates,
 * renewals and restarts in turn all call `outcomeOf`, and differ only in what they accept.
 */
import type { PeerId } from '#base/brand.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import { precedes } from '../consensus/state.ts';
import { failureTolerance, possibleLeaders } from './electorate.ts';
import { type Facts, type Gone, type Holding, noFacts, type Service, type Voter } from './facts.ts';

export interface Fate<H extends Holding = Holding> {
  readonly holding: H;
  /** The copies that are left. Without any, the holding is lost. */
  readonly copies: number;
}

export interface EndedService {
  readonly type: DaemonType;
  /** The members that have such a daemon too, although it does not serve. */
  readonly others: readonly Service[];
}

export interface Prediction<H extends Holding = Holding> {
  /** The voters that stay and take part in decisions. */
  readonly voting: readonly PeerId[];
  /** Whether one of them has links to a majority. */
  readonly hasQuorum: boolean;
  /** Writes commit unless this is null. */
  readonly leader: PeerId | null;
  /** Whether a voter that is fit could take the lead. */
  readonly hasHeir: boolean;
  /** How many more voters may fail afterwards, whichever they are. */
  readonly failureTolerance: number;
  /** The holdings that end below their minimum, including the lost ones. */
  readonly belowMin: readonly Fate<H>[];
  readonly endedServices: readonly EndedService[];
}

type Election = Omit<Prediction, 'belowMin' | 'endedServices'>;

/** A leader that keeps its majority stays. Otherwise the best fit voter wins, or the best unfit. */
function electionWithout(facts: Facts, agents: ReadonlySet<PeerId>): Election {
  const { halves, cuts } = facts;
  const left = facts.voters.filter(({ peerId, vote }) => vote !== 'none' && !agents.has(peerId));
  const voting = left.map(({ peerId }) => peerId);
  const votes = (peer: PeerId): boolean => voting.includes(peer);
  const electorate = { ...halves, members: facts.voters };
  const possible = possibleLeaders(electorate, votes, cuts);
  const candidates = left
    .filter(({ peerId }) => possible.includes(peerId))
    .sort((a, b) => (precedes(a, b) ? -1 : 1));
  const isLeader = ({ peerId }: Voter): boolean => peerId === facts.leader;
  const winner = candidates.find(isLeader) ?? candidates.find((one) => one.isFit) ?? candidates[0];
  return {
    voting,
    hasQuorum: possibleLeaders(halves, votes, cuts).length > 0,
    leader: winner?.peerId ?? null,
    hasHeir: left.some((one) => one.leads && one.isFit && !isLeader(one)),
    failureTolerance: failureTolerance(electorate, votes, cuts),
  };
}

/** ipfs-cluster pins through its machine's kubo. */
const ends = ({ part }: Gone, type: DaemonType): boolean =>
  part === 'machine' || part === type || (part === 'ipfs' && type === 'ipfs_cluster_service');

const mayReplace = (a: Service, b: Service): boolean =>
  a.type === b.type && (a.network === null || b.network === null || a.network === b.network);

function servicesEndedBy(gone: readonly Gone[], services: readonly Service[]): EndedService[] {
  const isGone = ({ peer, type }: Service): boolean =>
    gone.some((one) => one.peer === peer && ends(one, type));
  const staying = services.filter((service) => !isGone(service));
  const ended = new Map<DaemonType, EndedService>();
  for (const service of services.filter((one) => one.state === 'serves' && isGone(one))) {
    const others = staying.filter((other) => mayReplace(service, other));
    if (others.every(({ state }) => state !== 'serves'))
      ended.set(service.type, { type: service.type, others });
  }
  return [...ended.values()];
}

export function outcomeOf<H extends Holding>(
  facts: Facts & { readonly holdings: readonly H[] },
  gone: readonly Gone[],
): Prediction<H> {
  const agents = new Set(
    gone.filter(({ part }) => part === 'machine' || part === 'agent').map(({ peer }) => peer),
  );
  const holdings: readonly H[] = facts.holdings;
  const belowMin = holdings.flatMap((holding) => {
    const copies = holding.holders.filter((peer) => !agents.has(peer)).length;
    return copies < holding.min ? { holding, copies } : [];
  });
  const endedServices = servicesEndedBy(gone, facts.services);
  return { ...electionWithout(facts, agents), belowMin, endedServices };
}

/** The holdings that end below their minimum if this member's agent stops. */
export const atRiskWithout = (peer: PeerId, holdings: readonly Holding[]): Holding[] =>
  outcomeOf({ ...noFacts, holdings }, [{ peer, part: 'agent' }]).belowMin.map(
    ({ holding }) => holding,
  );

export const pinsOf = (holdings: readonly Holding[]): number =>
  holdings.reduce((sum, { pins }) => sum + pins, 0);
