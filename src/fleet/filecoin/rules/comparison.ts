/**
 * Compares the chain of one Filecoin node with the reports of the other members.
 *
 * Only nodes with a fresh head vote. Otherwise two nodes that have missed a network upgrade would
 * outvote the one that still follows the chain, and take it out of the balancer.
 */
import { type ChainReport, type ChainState, syncedEpochsMax } from '../../../wire/chain-report.ts';

export type Chain = Pick<
  ChainReport,
  'genesis' | 'height' | 'epochsBehind' | 'marks' | 'isMoving'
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

function vote(
  own: Chain,
  others: readonly Chain[],
  questions: readonly Question[],
): 'agreed' | 'outvoted' | 'disputed' {
  const voters = [own, ...others].filter(isFresh);
  const decided = questions.filter((question) => majorityOf(voters, question) !== null);
  if (decided.some((question) => majorityOf(voters, question) !== question(own))) return 'outvoted';
  const differsIn = (asked: readonly Question[], other: Chain): boolean =>
    asked.some((question) => question(other) !== null && question(other) !== question(own));
  const isOpen = (other: Chain): boolean =>
    differsIn(questions, other) && !differsIn(decided, other);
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
  const network = vote(own, others, [genesisOf]);
  if (network === 'outvoted') return 'other-network';
  const peers = others.filter(({ genesis }) => genesis === own.genesis);
  const marks = own.marks.map(({ height }) => keyAt(height));
  const branch = vote(own, peers, marks);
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
