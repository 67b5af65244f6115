/** Builds each released commit that is not cached yet. */
import { programOfCommit, releasedCommits } from './releases.ts';

for (const commit of Object.values(releasedCommits)) console.log(programOfCommit(commit));
