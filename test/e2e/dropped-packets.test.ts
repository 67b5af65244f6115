/** The gate runs the scenario of the content connection in upgrade/dropped-packets.test.ts. */
import { test } from 'vitest';
import { runBadLinks } from './run-bad-links.ts';

test('a mesh connection that loses every packet is reported and replaced', (context) =>
  runBadLinks(context, 'mesh'));

test("a cut between two followers is an incident, and the leader's stop is refused", (context) =>
  runBadLinks(context, 'cut'));
