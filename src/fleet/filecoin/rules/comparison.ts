/**
 * Compares the chain of one Filecoin node with the reports of the other members.
 *
 * Only nodes with a fresh head vote. Otherwise two nodes that have missed a network upgrade would
 * outvote the one that still follows the chain, and take it out of the balancer.
 * A majority may be on a fork too, so its peers and the weight of its chain must bear it out.
 */
import {
  type ChainReport,
  type ChainState,
  syncedEpochsMax,
} from '#base/wire/fleet/chain-report.ts';

export type Chain = Pick<
  ChainReport,
  'genesis' | 'height' | 'epochsBehind' | 'marks' | 'isMoving' | 'outsidePeers'
> & {
  readonly state?: string;
};
export type Mark = Chain['marks'][number];

/** A reorganisation of up to this many epochs changes no mark. */
const markDepth = 4;
/** The fine marks find a fork quickly. The coarse ones still overlap with an old report. */
const markScales = [
  { every: 2, count: 4 },
  { every: 16, count: 2 },
  { every: 128, count: 2 },
];

/** Two branches with the same power differ by chance, by up to the weight of this many epochs. */
const weightMarginEpochs = 2;

/** In a null round, every node on one chain gives the tipset before it, so any height will do. */
export function markHeights(head: number): number[] {
  const heights = markScales.flatMap(({ every, count }) => {
    const newest = Math.floor((head - markDepth) / every);
    return Array.from({ length: count }, (_, back) => (newest - back) * every);
  });
  return [...new Set(heights)].filter((height) => height > 0);
}

const isFresh = ({ epochsBehind }: Chain): boolean => epochsBehind <= syncedEpochsMax;

export const isOutvoted = (state: string | undefined): boolean =>
  state === 'forked' || state === 'other-network';

export const mayVote = (chain: Chain): boolean => isFresh(chain) && !isOutvoted(chain.state);

/** Gives null for a node that has not reported the value. */
type Question = (chain: Chain) => string | null;

const genesisOf: Question = ({ genesis }) => genesis;

const keyAt =
  (height: number): Question =>
  ({ marks }) =>
    marks.find((mark) => mark.height === height)?.key ?? null;

function majorityOf(voters: readonly Chain[], question: Question): string | null {
  const groups = [...Map.groupBy(voters, question)];
  return groups.find(([, group]) => 2 * group.length > voters.length)?.[0] ?? null;
}

/** The genesis of most nodes with a fresh head, or null. */
export const commonGenesis = (chains: readonly Chain[]): string | null =>
  majorityOf(chains.filter(mayVote), genesisOf);

export const hasOutsidePeers = ({ outsidePeers = 0 }: Chain): boolean => outsidePeers > 0;

/** Compares at the highest mark that both have, because reports differ in age. */
function outweighs(one: Chain, other: Chain): boolean {
  for (const { height, weight } of one.marks.toSorted((a, b) => b.height - a.height)) {
    const theirs = other.marks.find((mark) => mark.height === height)?.weight;
    if (weight !== undefined && theirs !== undefined)
      return weight - theirs > (weightMarginEpochs * weight) / height;
  }
  return false;
}

/** Whether a node that differs from this majority is shown to be wrong. */
type Authority = (majority: readonly Chain[], dissenter: Chain) => boolean;

/** The members choose their network, whatever the world outside follows. */
const decidesNetwork: Authority = () => true;

const decidesBranch: Authority = (majority, dissenter) => {
  const hearsOutside = hasOutsidePeers(dissenter);
  // Nodes that have missed an upgrade still have peers, but their branch is the lighter one.
  if (majority.some(hasOutsidePeers))
    return !(hearsOutside && majority.some((voter) => outweighs(dissenter, voter)));
  const isIsolated = majority.every(({ outsidePeers }) => outsidePeers === 0);
  if (!isIsolated) return !(hearsOutside && isFresh(dissenter));
  if (dissenter.outsidePeers !== 0) return false;
  // Nobody has outside peers, as on a private network whose nodes are all members.
  return !isFresh(dissenter) || majority.some((voter) => outweighs(voter, dissenter));
};

function vote(
  own: Chain,
  others: readonly Chain[],
  questions: readonly Question[],
  decides: Authority,
): 'agreed' | 'outvoted' | 'disputed' {
  const voters = [own, ...others].filter(isFresh);
  const decided = questions.filter((question) => majorityOf(voters, question) !== null);
  const majoritiesAgainst = (one: Chain): Chain[][] =>
    decided.flatMap((question) => {
      const answer = majorityOf(voters, question);
      if (question(one) === null || question(one) === answer) return [];
      return [voters.filter((voter) => question(voter) === answer)];
    });
  const isOverruled = (one: Chain): boolean =>
    majoritiesAgainst(one).some((majority) => decides(majority, one));
  if (isOverruled(own)) return 'outvoted';
  if (majoritiesAgainst(own).length > 0) return 'disputed';
  const differs = (other: Chain): boolean =>
    questions.some((question) => question(other) !== null && question(other) !== question(own));
  const isOpen = (other: Chain): boolean => differs(other) && !isOverruled(other);
  return isFresh(own) && voters.some(isOpen) ? 'disputed' : 'agreed';
}

function progressOf(own: Chain, peers: readonly Chain[]): ChainState {
  if (isFresh(own)) return 'synced';
  if (own.isMoving || peers.length === 0) return 'behind';
  // Another node's report is older than ours, so it can only understate that node's lead.
  if (peers.some(({ height }) => height > own.height + markDepth)) return 'stuck';
  return peers.some(isFresh) ? 'behind' : 'halted';
}

/** `reports` are those of the other nodes that answer. */
export function compareChains(own: Chain, reports: readonly Chain[]): ChainState {
  const counts = ({ genesis, state }: Chain): boolean => genesis !== null && !isOutvoted(state);
  const others = own.genesis === null ? [] : reports.filter(counts);
  const network = vote(own, others, [genesisOf], decidesNetwork);
  if (network === 'outvoted') return 'other-network';
  const peers = others.filter(({ genesis }) => genesis === own.genesis);
  const marks = own.marks.map(({ height }) => keyAt(height));
  const branch = vote(own, peers, marks, decidesBranch);
  if (branch === 'outvoted') return 'forked';
  return network === 'disputed' || branch === 'disputed' ? 'disputed' : progressOf(own, peers);
}

/** Whether a node has left the branch on which it had this mark, or a voter has joined it there. */
export function isAcquitted(own: Chain, others: readonly Chain[], outvoted: Mark): boolean {
  const key = keyAt(outvoted.height)(own);
  if (own.height < outvoted.height || (key !== null && key !== outvoted.key)) return true;
  const isShared = ({ height, key }: Mark): boolean =>
    height >= outvoted.height && keyAt(height)(own) === key;
  return others.some((other) => mayVote(other) && other.marks.some(isShared));
}
