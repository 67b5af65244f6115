/** Planted bugs in the rules of the users' locks. */
import type { PlantedBug } from './planted-bug.ts';

const overlap = 'jobs under one lock never overlap';
const changes = 'locks/rules/changes.ts';
const takeOver = 'locks/rules/take-over.ts';

export const lockBugs: readonly PlantedBug[] = [
  {
    name: 'grant-without-version',
    what: 'a lock is granted because a stale catalog lacks its row',
    directed: overlap,
    edits: [
      { file: changes, find: 'heldUntilMs: null }, 0)', replace: 'heldUntilMs: null }, null)' },
    ],
  },
  {
    name: 'release-without-fence',
    what: "a late release removes the next holder's lock",
    directed: overlap,
    edits: [{ file: changes, find: ' || fenceOf(row) !== fence', replace: '' }],
  },
  {
    name: 'take-over-without-version',
    what: 'a late take-over removes a lock that was renewed or granted anew',
    directed: overlap,
    edits: [{ file: takeOver, find: 'remove(id, version)', replace: 'remove(id)' }],
  },
  {
    name: 'renewal-is-not-seen',
    what: "the leader counts from a lock's grant, and not from its last renewal",
    directed: overlap,
    edits: [{ file: takeOver, find: 'last?.version === version ?', replace: 'last ?' }],
  },
  {
    name: 'job-ignores-clock-error',
    what: 'a job may run for the whole time to live, by a clock that may be slow',
    directed: "a dead holder's lock is taken over after its job is gone",
    edits: [{ file: 'locks/rules/timetable.ts', find: '0.9 * ttlMs', replace: 'ttlMs' }],
  },
];
