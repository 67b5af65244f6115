/** Slow links, and silent ones to older releases. */
import { test } from 'vitest';
import { programOfCommit, releasedCommits } from '../upgrade/releases.ts';
import { runBadLinks } from './run-bad-links.ts';

test('a slow content connection is not cut', (context) => runBadLinks(context, 'slow'));

for (const [version, commit] of Object.entries(releasedCommits)) {
  test(`a slow content connection to release ${version} is not cut`, (context) =>
    runBadLinks(context, 'slow', programOfCommit(commit)));

  for (const kind of ['content', 'mesh'] as const)
    test(`a silent ${kind} connection to release ${version} is replaced`, (context) =>
      runBadLinks(context, kind, programOfCommit(commit)));
}
