/**
 * Planted bugs in what is shared: the blocks of several versions, and the entry of several adds.
 */

import type { PlantedBug } from './planted-bug.ts';

export const sharingBugs: readonly PlantedBug[] = [
  {
    name: 'version-trusts-doubted-hashes',
    what: 'a version that is made during an urgent scrub relies on hashes from before it',
    directed: 'a version that is made during an urgent pass hashes what it shares',
    edits: [
      {
        file: 'replication/holder/scrub.ts',
        find: "    if (current.urgent) yield* runtime.call('store.beginPass', nameOf(current));\n",
        replace: '',
      },
    ],
  },
  {
    name: 'proof-skips-shared-blocks',
    what: 'a proof skips the blocks that a pass of the scrub has read',
    directed: 'a proof reads the blocks that the scrub has read',
    edits: [
      {
        file: 'replication/holder/order-execution.ts',
        find: "runtime.call('store.verify', { cid })",
        replace: "runtime.call('store.verify', { cid, pass: { id: 'earlier', isUrgent: false } })",
      },
    ],
  },
  {
    name: 'adds-share-a-version',
    what: 'two adds of one pin are applied in one entry',
    directed: 'each add of an entry has its own result and version',
    edits: [
      { file: 'base/wire/files/adds-command.ts', find: 'changed.add(cid);', replace: 'void cid;' },
    ],
  },
  {
    name: 'refused-add-acknowledged',
    what: 'an add that was refused gets the result of the others',
    directed: 'each add of an entry has its own result and version',
    edits: [
      {
        file: 'base/wire/files/adds-command.ts',
        find: '? null : result;',
        replace: '? null : null;',
      },
    ],
  },
];
