/** Leechers in the lab of distant sites. */
import { test } from 'vitest';
import { runInLab } from '../lab/run.ts';
import { programOfCommit, releasedCommits } from '../upgrade/releases.ts';

test('the first read of a leecher reaches holders that it cannot dial', (context) =>
  runInLab(context, 'leecherReads', {}));

test('holders of release 0.4.0 dial a leecher that cannot dial them', (context) =>
  runInLab(context, 'leecherReads', { olderProgram: programOfCommit(releasedCommits['0.4.0']) }));
