/**
 * Follows one Filecoin node through time. It says whether the node moves, reports a fault only once
 * it has lasted, and picks the next remedy for a stuck node. Time is counted in epochs.
 */
import { type ChainState, syncedEpochsMax } from '#base/wire/fleet/chain-report.ts';
import {
  type Chain,
  compareChains,
  hasOutsidePeers,
  isAcquitted,
  isOutvoted,
  type Mark,
  mayVote,
} from './comparison.ts';

export interface Look {
  /** On a monotonic clock, with fractions. */
  readonly nowEpochs: number;
  readonly pid: number | null;
  readonly answers: boolean;
  /** As of its last answer. */
  readonly chain: Omit<Chain, 'isMoving'>;
  /** null unless a sync works. Changes while that gets through a long range of blocks. */
  readonly download: string | null;
  readonly others: readonly Chain[];
  readonly mayHeal: boolean;
  /** The agent has just started. A fork that it finds may have lasted long, and counts at once. */
  readonly isEarly: boolean;
}

export interface Judgement {
  readonly state: ChainState;
  readonly isMoving: boolean;
  readonly remedy: 'reconnect' | 'restart' | null;
  /** The next looks must have a mark at this height too. */
  readonly watchedHeight: number | null;
}

/** A dispute often ends with the next report of a third node. */
const lastsEpochsMin: Readonly<Record<ChainState, number>> = {
  synced: 0,
  behind: 0,
  stuck: 1,
  forked: 1,
  'other-network': 1,
  halted: 1,
  silent: 3,
  disputed: 4,
};
const restartAfterEpochs = 15;
/** The state migration of a network upgrade shows no progress, and a restart would repeat it. */
const restartBusyAfterEpochs = 240;
/** A migrating node is under load, and some probes miss its syncs. */
const busyLastsEpochs = 3;

export function createChainJudge(): (look: Look) => Judgement {
  let last: Look | null = null;
  let movedEpochs = 0;
  /** When two looks in a row last saw the same sync at work. */
  let blockedEpochs = Number.NEGATIVE_INFINITY;
  let found: { readonly state: ChainState; readonly sinceEpochs: number } | null = null;
  let state: ChainState = 'behind';
  /** Each remedy is tried once until the node is synced again. */
  let tried: { readonly remedy: Judgement['remedy']; readonly atEpochs: number } | null = null;
  /** A verdict of two or more voters outlasts them. A fork would otherwise win when they stop. */
  let verdict: { readonly state: ChainState; readonly mark: Mark } | null = null;

  function compare(own: Chain, others: readonly Chain[]): ChainState {
    if (verdict !== null && isAcquitted(own, others, verdict.mark)) verdict = null;
    const compared = compareChains(own, others);
    const hasVoters = others.filter(mayVote).length > 1;
    // Its voters are still there, and have turned out to be isolated or on a lighter branch.
    if (compared === 'disputed' && hasVoters && hasOutsidePeers(own)) verdict = null;
    const seen = verdict?.state ?? compared;
    const [mark] = own.marks;
    if (isOutvoted(seen) && seen === state && mark && hasVoters) verdict ??= { state, mark };
    return seen;
  }

  function hasMoved({ pid, chain, download }: Look): boolean {
    if (last === null || chain.height !== last.chain.height) return true;
    // A new process needs time to find peers, but a restart alone does not end a fault.
    if (pid !== last.pid) return state !== 'stuck' && state !== 'halted';
    // A sync that begins and fails again and again is no progress.
    return download !== null && last.download !== null && download !== last.download;
  }

  function remedyFor({ nowEpochs, chain, download, mayHeal }: Look): Judgement['remedy'] {
    if (state !== 'stuck' || found?.state !== 'stuck' || !mayHeal) return null;
    if (tried === null) return 'reconnect';
    // A node at genesis needs a snapshot.
    if (tried.remedy === 'restart' || chain.height === 0) return null;
    const waitedEpochs = nowEpochs - Math.max(tried.atEpochs, found.sinceEpochs);
    const isBusy = download !== null || nowEpochs - blockedEpochs <= busyLastsEpochs;
    const patienceEpochs = isBusy ? restartBusyAfterEpochs : restartAfterEpochs;
    return waitedEpochs >= patienceEpochs ? 'restart' : null;
  }

  return (look) => {
    const { nowEpochs, answers, chain, others, download, isEarly } = look;
    if (hasMoved(look)) movedEpochs = nowEpochs;
    if (download !== null && download === last?.download) blockedEpochs = nowEpochs;
    last = look;
    const isMoving = nowEpochs - movedEpochs <= syncedEpochsMax;
    const seen = answers ? compare({ ...chain, isMoving }, others) : 'silent';
    if (found?.state !== seen) found = { state: seen, sinceEpochs: nowEpochs };
    const hasLasted = nowEpochs - found.sinceEpochs >= lastsEpochsMin[seen];
    if (hasLasted || (isEarly && isOutvoted(seen))) state = seen;
    else if (state === 'synced' && chain.epochsBehind > syncedEpochsMax) state = 'behind';
    if (state === 'synced') tried = null;
    const remedy = remedyFor(look);
    if (remedy !== null) tried = { remedy, atEpochs: nowEpochs };
    return { state, isMoving, remedy, watchedHeight: verdict?.mark.height ?? null };
  };
}
