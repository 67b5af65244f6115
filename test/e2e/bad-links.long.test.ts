/** Slow and silent links, also to release 0.3.0, which sends no probes of its own. */
import { test } from 'vitest';
import { programOfCommit, releasedCommits } from '../upgrade/releases.ts';
import { runBadLinks } from './run-bad-links.ts';

const older = (): string => programOfCommit(releasedCommits['0.3.0']);

test('a slow content connection is not cut', (context) => runBadLinks(context, 'slow-to'));

test('a slow content connection to release 0.3.0 is not cut', (context) =>
  runBadLinks(context, 'slow-to', older()));

test('a slow content connection from release 0.3.0 is not cut', (context) =>
  runBadLinks(context, 'slow-from', older()));

test('a silent content connection to release 0.3.0 is replaced', (context) =>
  runBadLinks(context, 'content', older()));

test('a silent mesh connection to release 0.3.0 is replaced', (context) =>
  runBadLinks(context, 'mesh', older()));
