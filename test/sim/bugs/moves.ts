/** Planted bugs of refilling, rebalancing and rules. */
import type { PlantedBug } from './planted-bug.ts';

export const moveBugs: readonly PlantedBug[] = [
  {
    name: 'refill-only-to-min',
    what: "a dead node's copies are replaced only up to the minimum",
    directed: 'a dead node is replaced up to the maximum, and loses its surplus',
    edits: [
      {
        file: 'replication/plan/desired-copies.ts',
        find: 'const count = wantedCopiesOf(states, nodes) - within;',
        replace: 'const count = wantedCopiesOf(states, nodes) - copies.length;',
      },
    ],
  },
  {
    name: 'move-trims-early',
    what: 'the old copy of a move goes before the new one is verified',
    directed: 'a move waits for its new copy',
    edits: [
      { file: 'replication/plan/trim.ts', find: '!left.every(isVerified)', replace: 'false' },
    ],
  },
  {
    name: 'move-not-recorded',
    what: 'the allocation does not say which copy is to go',
    directed: 'a move waits for its new copy',
    edits: [{ file: 'replication/plan/moves.ts', find: "word !== 'move'", replace: 'true' }],
  },
  {
    name: 'dead-target-stays',
    what: 'a move waits for a target that is down',
    directed: 'a move whose target dies is undone',
    edits: [
      { file: 'replication/plan/trim.ts', find: " || node?.state === 'failed'", replace: '' },
    ],
  },
  {
    name: 'moves-not-counted',
    what: "a pass does not count its own moves into the nodes' fills",
    directed: 'a node that joins receives its share, and nothing else moves',
    edits: [
      {
        file: 'replication/plan/balance.ts',
        find: 'best.from.stored -= best.size.ownBytes;\n      best.to.stored += best.size.bytes;',
        replace: '',
      },
    ],
  },
  {
    name: 'move-ignores-rule',
    what: 'rebalancing takes a copy out of its rule',
    directed: 'an empty node outside the rule receives nothing',
    edits: [
      {
        file: 'cluster/catalog/replication/placements.ts',
        find: 'return fitsAsWell && ',
        replace: 'return ',
      },
    ],
  },
  {
    name: 'returned-copy-released',
    what: 'a node that returns is told to drop the copy that it is about to be given',
    directed: 'an emptier node that returns keeps its copy',
    edits: [
      { file: 'replication/leader/surplus.ts', find: ' && peer !== returning?.to', replace: '' },
    ],
  },
  {
    name: 'return-ignores-fill',
    what: 'a node that returns displaces a holder that is no fuller',
    directed: 'a dead node is replaced up to the maximum, and loses its surplus',
    edits: [
      { file: 'replication/plan/returning.ts', find: 'fillOf(from) > fillOf(to) && ', replace: '' },
    ],
  },
  {
    name: 'placement-ignores-rule',
    what: 'a copy is placed on a node outside the rule',
    directed: 'a copy follows its tag, and stays while no node has it',
    edits: [
      {
        file: 'replication/plan/placement.ts',
        find: '!matches(request.on, node)',
        replace: 'false',
      },
    ],
  },
];
