/**
 * Bugs planted into the agent itself, to see whether the judge sees them: patches of the source that
 * exist only in a bundle of their own (docs/decisions/0003). Each names the faults that bring it to
 * light, so that a round of a few of them is enough, and what the judge must say.
 */
import type { PlantedBug } from '../sim/bugs/planted-bug.ts';
import type { Directed } from './faults.ts';

export interface ProductBug extends PlantedBug, Directed {
  /** A finding of a round with this bug. */
  readonly finding: RegExp;
  /** The content profile finds it, with its own faults. */
  readonly isContent?: boolean;
  /** The profile `fleet` finds it, on the engine ipfs-cluster, and has its faults. */
  readonly isFleet?: boolean;
}

export const productBugs: readonly ProductBug[] = [
  {
    name: 'own-copy-read',
    what: 'a linearizable read is answered from the own copy, without asking the leader',
    edits: [
      {
        file: 'cluster/consensus/read-index.ts',
        find: 'pendingReads.pending.set(id, { id, ref, deadlineMs, sentTo: null, sentMs: 0, index: null });',
        replace:
          'pendingReads.pending.set(id, { id, ref, deadlineMs, sentTo: null, sentMs: 0, index: core.applied });',
      },
    ],
    faults: ['isolated', 'hears nobody'],
    at: 'follower',
    finding: /"type":"violation"/,
  },
  {
    name: 'believes-it-leads',
    what: 'a leader that nobody answers goes on leading, and answers reads without asking anybody',
    edits: [
      {
        file: 'cluster/consensus/read-index.ts',
        find: '  const round = quorumRound(core, lead);\n  const first = lead.reads[0];',
        replace: '  const round = lead.round;\n  const first = lead.reads[0];',
      },
      {
        file: 'cluster/consensus/read-index.ts',
        find: 'if (open && lead.round - quorumRound(core, lead) < roundsInFlightMax) {',
        replace: 'if (open) {',
      },
      {
        file: 'cluster/consensus/leader.ts',
        find: '  if (nowMs - heardMs >= timeout) {',
        replace: '  if (nowMs - heardMs >= 100 * timeout) {',
      },
    ],
    faults: ['isolated'],
    at: 'leader',
    finding: /"type":"violation"/,
  },
  {
    name: 'commit-alone',
    what: 'the leader commits, applies and acknowledges what only it holds',
    edits: [
      {
        file: 'cluster/consensus/leader-commit.ts',
        find: 'peer === core.id ? core.log.durable : (lead.progress.get(peer)?.match ?? 0),\n  );\n  if (index <= core.commit',
        replace:
          'peer === core.id ? core.log.durable : core.log.durable,\n  );\n  if (index <= core.commit',
      },
    ],
    faults: ['isolated'],
    at: 'leader',
    finding: /"type":"violation"|has every acknowledged write/,
  },
  {
    name: 'log-not-synced',
    what: 'entries count as durable, and are acknowledged, before the disk has them',
    edits: [
      {
        file: 'cluster/log/disk.ts',
        find: 'bySystem ? O_RDWR | O_DSYNC : O_RDWR',
        replace: 'O_RDWR',
      },
    ],
    faults: ['power cut'],
    at: 'leader',
    // The agent notices by itself: its hard state knows of batches that the log has lost.
    finding: /but batch \d+ was durable|"type":"violation"|has every acknowledged write/,
  },
  {
    name: 'walk-by-hash',
    what: 'a DAG walk skips a block whose hash it has seen under another codec',
    edits: [
      {
        file: 'content/ipld/dag-walk.ts',
        find: '      if (visited.has(key)) continue;\n      if (visited.size',
        replace:
          '      if ([...visited].some((one) => one.slice(2) === key.slice(2))) continue;\n' +
          '      if (visited.size',
      },
    ],
    faults: [],
    at: 'leader',
    isContent: true,
    finding: /lost: |short: /,
  },
  {
    name: 'group-loses-adds',
    what: 'an entry holds only the first of the adds that are acknowledged with it',
    edits: [
      {
        file: 'cluster/replica/add-groups.ts',
        find: "send({ type: 'adds', adds }, null",
        replace: "send({ type: 'adds', adds: adds.slice(0, 1) }, null",
      },
    ],
    faults: [],
    at: 'leader',
    isContent: true,
    finding: /(lost|short): .*small file/,
  },
  {
    name: 'release-takes-shared',
    what: 'the removal of a pin releases the subtrees that other pins share',
    edits: [
      {
        file: 'content/stores/block-links.ts',
        find: ' AND NOT EXISTS (SELECT 1 FROM links WHERE child = ?1)',
        replace: '',
      },
      {
        file: 'content/stores/block-links.ts',
        find: 'AND NOT EXISTS (SELECT 1 FROM links WHERE child = l.child AND parent <> ?1)',
        replace: '',
      },
    ],
    faults: [],
    at: 'leader',
    isContent: true,
    finding: /wrong links: |lost: |short: /,
  },
  {
    name: 'absence-is-unpin',
    what: 'a pin that the services lack counts as unpinned, although nobody saw an unpin',
    edits: [
      {
        file: 'replication/adoption/removal-rules.ts',
        find: "return absence.isEverywhereInReach ? 'pin-again' : 'wait';",
        replace: "return absence.isEverywhere ? 'remove' : 'wait';",
      },
    ],
    faults: ['power cut of all machines'],
    at: 'leader',
    isFleet: true,
    finding: /lost: /,
  },
  {
    name: 'pin-on-root',
    what: "the agent's kubo pin of a copy is the one that ipfs-cluster removes",
    edits: [
      {
        file: 'content/stores/kubo/pin-keeper.ts',
        find: '? null : wrapperOf(root);',
        replace: '? null : root;',
      },
    ],
    faults: ['unpin and collection'],
    at: 'leader',
    isFleet: true,
    finding: /lost: /,
  },
];
