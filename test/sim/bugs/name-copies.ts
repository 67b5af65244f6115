/** Planted bugs in the rules that place an edited name, and let its holders stop or drop it. */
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
    edits: [
      { file: 'cluster/catalog/names/query-edits.ts', find: 'sealedPeersOf(db)', replace: '[]' },
    ],
  },
  {
    name: 'seal-without-fence',
    what: 'an edit that chose its holders before the seal commits after it',
    directed: 'an edit from before a drain does not rely on the drained node',
    edits: [
      { file: 'cluster/catalog/replication/drain-seals.ts', find: ', fenceOfAll]', replace: ']' },
    ],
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
        find: ' && proofs.isProved(line, other.peer, version)',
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
  {
    name: 'move-succeeds-last-state',
    what: 'a holder drops its last state for the content of a move',
    directed: 'a move does not replace the only surviving state',
    edits: [
      {
        file: 'replication/holder/lease-rules.ts',
        find: '= left ?? current;',
        replace: '= current;',
      },
    ],
  },
  {
    name: 'stop-overlooks-last-state',
    what: 'the answer on stopping a node leaves out its states that have no pin',
    directed: 'the node with the only surviving state may not stop',
    edits: [
      { file: 'replication/leader/stop-impact.ts', find: 'soleStatesOf(staying)', replace: '[]' },
    ],
  },
  {
    name: 'name-inherits-states',
    what: 'a new name takes the states of a removed one for its own',
    directed: 'a state of a removed name is no state of the next one',
    edits: [
      {
        file: 'files/names/edit/entry.ts',
        find: 'sinceIndex: rows.fence',
        replace: 'sinceIndex: 0',
      },
    ],
  },
  {
    name: 'stranded-state-unpinned',
    what: 'the only surviving state of a name gets no pin, and so no further copy',
    directed: 'a stranded state is copied, and its node is drained',
    edits: [
      {
        file: 'replication/leader/stranded-pins.ts',
        find: 'yield* commit(pinStranded(stranding, holds, put));',
        replace: '',
      },
    ],
  },
  {
    name: 'move-ends-stranded-pin',
    what: 'the content of a move counts as a later state of a stranded one',
    directed: 'a stranded state outlasts a move, and goes with its name',
    edits: [
      {
        file: 'cluster/catalog/names/stranded-states.ts',
        find: 'versions.findLastIndex(isMoveAfter(state)) + 1',
        replace: '0',
      },
    ],
  },
  {
    name: 'stranded-pin-unproved',
    what: 'a stranded state goes for copies that nobody has re-hashed',
    directed: 'a stranded state stays until a later one is re-hashed',
    edits: [
      {
        file: 'replication/leader/stranded-pins.ts',
        find: 'later.length - open.length >= needed',
        replace: 'later.length >= needed',
      },
    ],
  },
  {
    name: 'plan-for-one-state',
    what: 'a change of holders applies only to the state that it was planned for',
    directed: 'a repair of a name outlasts the edits that overtake it',
    edits: [
      {
        file: 'replication/plan/name-copies.ts',
        find: 'if (head === undefined) return { cid,',
        replace: 'if (!head || name) return { cid,',
      },
    ],
  },
  {
    name: 'edit-on-stranger',
    what: 'the catalog takes an edit that relies on a node outside the allocation',
    directed: 'no edit relies on a node that has left the allocation',
    edits: [
      {
        file: 'cluster/catalog/replication/apply-allocations.ts',
        find: 'stranger !== undefined',
        replace: 'stranger === null',
      },
    ],
  },
  {
    name: 'holes-count-as-copies',
    what: 'a holder that lacks a damaged file counts as a copy of the state',
    directed: 'holders with holes count for an edit, and not as copies',
    edits: [
      {
        file: 'cluster/catalog/replication/apply-allocations.ts',
        find: 'stored: whole,',
        replace: 'stored,',
      },
    ],
  },
  {
    name: 'state-with-holes-dropped',
    what: 'a holder that falls behind drops the edits that it has stored beside a hole',
    directed: 'a holder that falls behind keeps its last state with holes',
    edits: [{ file: 'replication/holder/lease-rules.ts', find: ', ...withHoles]', replace: ']' }],
  },
  {
    name: 'failure-forgotten',
    what: 'each state gives a failing holder a new grace time',
    directed: 'a full holder of a busy name is replaced after the grace time',
    edits: [
      {
        file: 'cluster/catalog/replication/apply-allocations.ts',
        find: 'failingSinceMs[peer] ?? atMs',
        replace: 'atMs',
      },
    ],
  },
  {
    name: 'stored-copies-uncounted',
    what: 'the copies that an edit relied on count only after a report',
    directed: 'a healthy busy name never counts as short of copies',
    edits: [
      {
        file: 'replication/plan/copy-state.ts',
        find: '= isStoredByEdit(pin, node)',
        replace: '= false',
      },
    ],
  },
  {
    name: 'stand-in-waits-for-pause',
    what: 'a pause keeps an edit from its stand-in',
    directed: 'an edit gets a stand-in during a pause',
    edits: [{ file: 'replication/leader/stand-ins.ts', find: 'isAwaited: true,', replace: '' }],
  },
  {
    name: 'stand-in-takes-place',
    what: 'a stand-in replaces an absent holder within the grace time',
    directed: 'an absent holder keeps its place beside a stand-in',
    edits: [
      { file: 'replication/plan/trim.ts', find: ' || standIns.includes(copy.peer)', replace: '' },
    ],
  },
];
