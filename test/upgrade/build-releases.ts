/** Builds the last release unless it is cached. */
import { programOfCommit, releasedCommits } from './releases.ts';

for (const commit of Object.values(releasedCommits)) console.log(programOfCommit(commit));
