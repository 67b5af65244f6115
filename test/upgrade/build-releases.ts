/**
 * Builds each released commit that is not cached yet. With `--gate`, only the last two: the gate
 * upgrades from the last, and checks that the cluster then turns the one before away.
 */
import { programOfCommit, releasedCommits } from './releases.ts';

const commits = Object.values(releasedCommits);
for (const commit of process.argv.includes('--gate') ? commits.slice(-2) : commits)
  console.log(programOfCommit(commit));
