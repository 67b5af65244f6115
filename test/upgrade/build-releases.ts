/**
 * Builds each released commit that is not cached yet. With `--gate`, only the last: the gate
 * upgrades from it, and checks that the cluster then turns it away.
 */
import { programOfCommit, releasedCommits } from './releases.ts';

const commits = Object.values(releasedCommits);
for (const commit of process.argv.includes('--gate') ? commits.slice(-1) : commits)
  console.log(programOfCommit(commit));
