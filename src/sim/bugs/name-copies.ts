/** Planted bugs in the rules by which a holder of an edited name may stop, or drop its copy. */
import type { PlantedBug } from './planted-bug.ts';

export const nameCopyBugs: readonly PlantedBug[] = [
  {
    name: 'stop-overlooks-busy-name',
    what: 'the answer on stopping a node leaves out the names that have moved since the question',
    directed: 'the only holder that keeps up with a busy name may not stop',
    edits: [
      {
        file: 'replication/leader/stop-impact.ts',
        find: '...busy.map((one) => one.held),',
        replace: '',
      },
    ],
  },
  {
    name: 'edit-ignores-seal',
    what: 'an edit counts its copy on a drained node',
    directed: 'no edit relies on a drained node',
    edits: [{ file: 'catalog/query-edits.ts', find: 'sealedPeersOf(db)', replace: '[]' }],
  },
  {
    name: 'seal-without-fence',
    what: 'an edit that chose its holders before the seal commits after it',
    directed: 'an edit from before a drain does not rely on the drained node',
    edits: [{ file: 'catalog/drain-seals.ts', find: 'Number.MAX_SAFE_INTEGER', replace: '0' }],
  },
  {
    name: 'last-state-unconfirmed',
    what: 'a replaced holder drops its last state without the leader',
    directed: 'a returning node keeps its last state until the holders are back',
    edits: [
      { file: 'replication/holder/leases.ts', find: ' && deps.isReleased(cid)', replace: '' },
    ],
  },
  {
    name: 'last-state-unproved',
    what: 'the leader releases a last state on copies that nobody has re-hashed',
    directed: 'a returning node keeps its last state until the holders have re-hashed',
    edits: [
      {
        file: 'replication/leader/last-states.ts',
        find: ' && proofs.isProved(name, other.peer, version)',
        replace: '',
      },
    ],
  },
  {
    name: 'last-state-never-released',
    what: 'a replaced holder keeps its last state for ever',
    directed: 'a drain moves a busy name, and leaves no state behind',
    edits: [
      {
        file: 'replication/leader/leader.ts',
        find: '...lastStates.releasable(peer), ',
        replace: '',
      },
    ],
  },
];
