/** Planted bugs in the rules of the users' locks. */
import type { PlantedBug } from './planted-bug.ts';

const overlap = 'jobs under one lock never overlap';
const changes = 'fleet/locks/rules/changes.ts';
const takeOver = 'fleet/locks/rules/take-over.ts';

export const lockBugs: readonly PlantedBug[] = [
  {
    name: 'grant-without-version',
    what: 'a lock is granted because a stale catalog lacks its row',
    directed: overlap,
    edits: [{ file: changes, find: 'put(name, value, 0)', replace: 'put(name, value)' }],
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
    edits: [
      { file: takeOver, find: 'planEnd(row,', replace: 'planEnd({ ...row, version: null },' },
    ],
  },
  {
    name: 'take-over-forgets-hold',
    what: "a dead holder's lock is free after its time to live, although its hold lasts",
    directed: 'a hold outlasts a dead holder and a release',
    edits: [{ file: takeOver, find: '(row, reachedWallMs)', replace: '(row, Infinity)' }],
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
    edits: [{ file: 'fleet/locks/rules/timetable.ts', find: '0.9 * ttlMs', replace: 'ttlMs' }],
  },
];
