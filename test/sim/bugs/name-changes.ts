/** Planted bugs in the rules that let a busy name get other settings. */
import type { PlantedBug } from './planted-bug.ts';

const changesWin = 'slow changes of a busy name win, and its edits go on between them';

export const nameChangeBugs: readonly PlantedBug[] = [
  {
    name: 'edit-within-turn',
    what: 'a batch that began before a turn commits within it',
    directed: changesWin,
    edits: [
      { file: 'files/names/edit/editor.ts', find: 'if (turns.isTaken(name)) return;', replace: '' },
    ],
  },
  {
    name: 'turns-starve-edits',
    what: 'one turn follows another while edits wait',
    directed: changesWin,
    edits: [
      {
        file: 'files/names/edit/turns.ts',
        find: '(editsFirstUntilMs.get(name) ?? 0)',
        replace: '0',
      },
    ],
  },
  {
    name: 'turn-overtakes-entry',
    what: 'a turn is granted while an entry of edits is under way',
    directed: 'a turn begins after the entry that is under way',
    edits: [{ file: 'files/names/edit/turns.ts', find: 'proposed.add(name);', replace: '' }],
  },
  {
    name: 'turn-never-ends',
    what: 'a turn lasts until its node ends it',
    directed: 'the turn of a node that has died ends',
    edits: [
      {
        file: 'files/names/edit/turns.ts',
        find: 'turn.untilMs - scheduler.nowMs()',
        replace: 'turnMs',
      },
    ],
  },
  {
    name: 'rule-stops-edits',
    what: 'a holder outside a new rule no longer counts, although its successor is behind',
    directed: 'a holder outside a new rule counts until its successor is close',
    edits: [{ file: 'files/names/edit/holders.ts', find: 'input, peers)', replace: 'input)' }],
  },
];
