/** Connections that lose every packet. bad-links.long.test.ts has slow ones. */
import { test } from 'vitest';
import { runBadLinks } from './run-bad-links.ts';

test('a mesh connection that loses every packet is reported and replaced', (context) =>
  runBadLinks(context, 'mesh'));

test('a content connection that loses every packet is reported and replaced', (context) =>
  runBadLinks(context, 'content'));

test("a cut between two followers is an incident, and the leader's stop is refused", (context) =>
  runBadLinks(context, 'cut'));
