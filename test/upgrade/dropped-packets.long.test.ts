import { test } from 'vitest';
import { runBadLinks } from '../e2e/run-bad-links.ts';
import { programOfCommit, releasedCommits } from './releases.ts';

test('a bitswap connection that loses every packet is reported and replaced', (context) =>
  runBadLinks(context, 'content', programOfCommit(releasedCommits['0.2.0'])));
