/** Slow links, and silent ones to older releases. */
import { test } from 'vitest';
import { programOfCommit, releasedCommits } from '../upgrade/releases.ts';
import { runBadLinks } from './run-bad-links.ts';

test('a slow content connection is not cut', (context) => runBadLinks(context, 'slow-to'));

// That release sends nothing while it receives a block.
test('a slow content connection to release 0.3.0 is not cut', (context) =>
  runBadLinks(context, 'slow-to', programOfCommit(releasedCommits['0.3.0'])));

for (const [version, commit] of Object.entries(releasedCommits)) {
  test(`a slow content connection from release ${version} is not cut`, (context) =>
    runBadLinks(context, 'slow-from', programOfCommit(commit)));

  for (const kind of ['content', 'mesh'] as const)
    test(`a silent ${kind} connection to release ${version} is replaced`, (context) =>
      runBadLinks(context, kind, programOfCommit(commit)));
}
