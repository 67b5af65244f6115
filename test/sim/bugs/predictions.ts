/** Planted bugs in the predictions, and in the replacement of voters that store nothing. */
import type { PlantedBug } from './planted-bug.ts';

export const predictionBugs: readonly PlantedBug[] = [
  {
    name: 'answering-voter-counts',
    what: 'a voter counts because it answers heartbeats, although it stores no entry',
    directed: 'as many voters may fail as the status says',
    edits: [
      { file: 'cluster/prediction/votes.ts', find: 'stuckSinceMs ?? nowMs', replace: 'nowMs' },
    ],
  },
  {
    name: 'outcome-counts-mute-voter',
    what: 'the outcome of a loss counts the voters that take part in no decision',
    directed: 'writes commit after a loss exactly if what-if says so',
    edits: [{ file: 'cluster/prediction/outcome.ts', find: "vote !== 'none' && ", replace: '' }],
  },
  {
    name: 'outcome-counts-gone-voter',
    what: 'the voter that stops is counted for the quorum that stays',
    directed: 'a voter may stop exactly if writes go on without it',
    edits: [
      { file: 'cluster/prediction/outcome.ts', find: ' && !agents.has(peerId)', replace: '' },
    ],
  },
  {
    name: 'outcome-counts-gone-copy',
    what: 'the copy on the node that stops is counted among those that stay',
    directed: 'the only holder that keeps up with a busy name may not stop',
    isReplication: true,
    edits: [
      {
        file: 'cluster/prediction/outcome.ts',
        find: 'holding.holders.filter((peer) => !agents.has(peer)).length',
        replace: 'holding.holders.length',
      },
    ],
  },
  {
    name: 'stuck-voter-keeps-vote',
    what: 'a voter that answers and stores nothing is never replaced',
    directed: 'a standby replaces a voter that stores no entry',
    edits: [
      {
        file: 'cluster/consensus/conf-change.ts',
        find: 'isVoter ? progress.stuckSinceMs : null',
        replace: 'null',
      },
    ],
  },
];
