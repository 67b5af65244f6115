/** Planted bugs of replication: one for each rule on deleting copies and on vouching for them. */

import { editBugs } from './edits.ts';
import { moveBugs } from './moves.ts';
import { nameChangeBugs } from './name-changes.ts';
import { nameCopyBugs } from './name-copies.ts';
import type { PlantedBug } from './planted-bug.ts';
import { sharingBugs } from './sharing.ts';

const deletionBugs: readonly PlantedBug[] = [
  {
    name: 'vouched-counts-as-proved',
    what: 'a deletion relies on copies that nobody has re-hashed',
    directed: 'a proof expires',
    edits: [
      {
        file: 'replication/leader/proofs.ts',
        find: "order: { type: 'verify', cid }",
        replace: "order: { type: 'hurry', cids: [] }",
      },
    ],
  },
  {
    name: 'drop-without-release',
    what: 'a surplus copy goes by the catalog alone',
    directed: 'a release expires with its report',
    edits: [
      {
        file: 'replication/holder/drops.ts',
        find: 'mayDrop(pin, self) && isReleased(pin.cid)',
        replace: 'mayDrop(pin, self)',
      },
    ],
  },
  {
    name: 'release-on-dead-proof',
    what: 'a copy is released on the proof of a node that has died since',
    directed: 'the proof of a dead node releases nothing',
    edits: [
      {
        file: 'replication/leader/surplus.ts',
        find: '      for (const [cid, pin] of pins) if (!isProved(pin, now)) pins.delete(cid);\n',
        replace: '',
      },
    ],
  },
  {
    name: 'release-without-lease',
    what: 'a leader that may not act releases copies',
    directed: 'a leader without a lease releases nothing',
    edits: [
      {
        file: 'replication/leader/reconciler.ts',
        find: '(context.mayAct() ? surplus.of(peer, context.cluster) : [])',
        replace: 'surplus.of(peer, context.cluster)',
      },
    ],
  },
  {
    name: 'release-never-expires',
    what: 'a release outlives the report that it answered',
    directed: 'a release expires with its report',
    edits: [
      {
        file: 'replication/holder/drops.ts',
        find: 'released.has(cid) && runtime.nowMs() < releasedUntilMs',
        replace: 'released.has(cid)',
      },
    ],
  },
  {
    name: 'proof-never-expires',
    what: 'a re-hash proves a copy for ever',
    directed: 'a proof expires',
    edits: [
      {
        file: 'replication/leader/proofs.ts',
        find: 'const proofLastsMs: Ms = 60_000;',
        replace: 'const proofLastsMs: Ms = 1e12;',
      },
    ],
  },
  {
    name: 'proof-of-dropped-copy',
    what: 'a proof outlives a change of the allocation',
    directed: 'a proof ends with its allocation',
    edits: [
      {
        file: 'replication/plan/copy-state.ts',
        find: 'check.version === allocation.version',
        replace: 'true',
      },
    ],
  },
  {
    name: 'proof-while-dropping',
    what: 'a copy that is about to be dropped passes a re-hash',
    directed: 'a copy that is being dropped is not proved',
    edits: [
      {
        file: 'replication/holder/order-execution.ts',
        find: 'if (drops.isDropping(cid)) throw',
        replace: 'if (false) throw',
      },
    ],
  },
  {
    name: 'drop-without-catching-up',
    what: 'a copy is dropped by a catalog that lags',
    directed: 'a lagging catalog drops nothing',
    edits: [
      {
        file: 'replication/holder/drops.ts',
        find: "        yield* runtime.call('catalog.catchUp', null);\n",
        replace: '',
      },
    ],
  },
  {
    name: 'drop-on-absence',
    what: 'a copy is dropped because the catalog has no pin for it',
    directed: 'a copy without a pin stays',
    edits: [
      {
        file: 'replication/holder/drops.ts',
        find: "=== null ? null : 'removed';",
        replace: "=== null ? 'removed' : 'removed';",
      },
    ],
  },
  {
    name: 'tombstone-takes-add',
    what: 'an earlier removal takes the copy of a running add',
    directed: 'an old removal takes no new add',
    edits: [
      {
        file: 'replication/holder/uncommitted-adds.ts',
        find: 'isProtected: (cid) => unsettled.has(cid) || unknown.has(cid),',
        replace: 'isProtected: () => false,',
      },
    ],
  },
  {
    name: 'parts-collected',
    what: 'the blocks of a removed folder go although a part is pinned',
    directed: 'a pinned part outlives its folder',
    edits: [
      { file: 'replication/holder/garbage.ts', find: '    yield* keepParts();\n', replace: '' },
    ],
  },
  {
    name: 'stop-without-rehash',
    what: 'a node is safe to stop on copies that nobody has re-hashed',
    directed: 'the only whole holder may not stop',
    edits: [
      {
        file: 'replication/leader/stop-impact.ts',
        find: 'isHopeless ? 0 : proveOthers(context, own, judged, proofs)',
        replace: '0',
      },
    ],
  },
];

const vouchingBugs: readonly PlantedBug[] = [
  {
    name: 'vouch-while-rehashing',
    what: 'a node goes on vouching during an urgent scrub',
    directed: 'repeated damage ends the vouching for what is not re-hashed',
    edits: [
      {
        file: 'replication/holder/holder.ts',
        find: "    if (scrub.isUrgent()) return { ...unvouched('rehashing'), ...rehashed };\n",
        replace: '',
      },
    ],
  },
  {
    name: 'damage-starts-no-rehash',
    what: 'damage that reads find starts no urgent scrub',
    directed: 'repeated damage ends the vouching for what is not re-hashed',
    edits: [
      { file: 'replication/holder/holder.ts', find: '        scrub.damaged();\n', replace: '' },
    ],
  },
  {
    name: 'vouch-ahead-of-rehash',
    what: 'a node vouches for copies that its urgent scrub has not reached',
    directed: 'repeated damage ends the vouching for what is not re-hashed',
    edits: [
      {
        file: 'replication/holder/scrub.ts',
        find: 'readUpTo: () => pass.after,',
        replace: "readUpTo: () => 'z'.repeat(20),",
      },
    ],
  },
  {
    name: 'vouch-while-down',
    what: 'a node vouches while its store is down',
    directed: 'a store that stays down is replaced',
    edits: [
      {
        file: 'replication/holder/holder.ts',
        find: "    if (store.isDown()) return unvouched('store-down');\n",
        replace: '',
      },
    ],
  },
  {
    name: 'vouch-in-overflow',
    what: 'a node vouches although its exceptions did not fit',
    directed: 'too many exceptions end the vouching',
    edits: [
      {
        file: 'replication/holder/pin-tracker.ts',
        find: '    scan.isFaithful = false;\n    withdraw();\n',
        replace: '',
      },
    ],
  },
  {
    name: 'vouch-before-scan',
    what: 'a node vouches before it has compared its store',
    directed: 'too many exceptions end the vouching',
    edits: [
      {
        file: 'replication/holder/pin-tracker.ts',
        find: '    if (through === null && !isScanComplete) return;\n',
        replace: '',
      },
    ],
  },
  {
    name: 'vouch-ahead-of-exceptions',
    what: 'a node vouches for an index before its exceptions are sent',
    directed: 'a node vouches with the last of its exceptions',
    edits: [
      {
        file: 'replication/holder/reporter.ts',
        find: 'if (pending.size === 0) sentState = state;',
        replace: 'if (true) sentState = state;',
      },
    ],
  },
  {
    name: 'unreported-allocation-counts',
    what: 'a copy counts before its node has reported on it',
    directed: 'content that nobody has is counted and never shown',
    edits: [
      {
        file: 'replication/plan/copy-state.ts',
        find: "claim.type === 'vouching' && claim.through < pin.allocation.version",
        replace: 'false',
      },
    ],
  },
  {
    name: 'unknown-is-shown',
    what: 'a node that vouches for nothing is shown with its copies',
    directed: 'too many exceptions end the vouching',
    edits: [
      {
        file: 'replication/leader/known-copies.ts',
        find: '(isVerified(state) ? completeStatus(pin) : null)',
        replace: '(isVerified(state) || checking ? completeStatus(pin) : null)',
      },
    ],
  },
  {
    name: 'unknown-has-no-deadline',
    what: 'an unknown copy is never repaired',
    directed: 'a re-hash that never ends is repaired like a loss',
    edits: [
      {
        file: 'replication/plan/copy-state.ts',
        find: "  if (nowMs - sinceMs >= graceMs) return { type: 'absent', cause };\n",
        replace: '',
      },
    ],
  },
  {
    name: 'exceptions-not-counted',
    what: 'the counts ignore the copies that nodes list as incomplete',
    directed: 'content that nobody has is counted and never shown',
    edits: [
      {
        file: 'replication/leader/under-replicated.ts',
        find: 'if (states === null || states.expected === states.found) return;',
        replace: 'return;',
      },
    ],
  },
];

export const replicationBugs: readonly PlantedBug[] = [
  ...deletionBugs,
  ...vouchingBugs,
  ...moveBugs,
  ...sharingBugs,
  ...editBugs,
  ...nameChangeBugs,
  ...nameCopyBugs,
].map((bug) => ({ ...bug, isReplication: true }));
