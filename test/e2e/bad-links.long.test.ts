/** Slow links. dropped-packets.test.ts has the silent ones. */
import { test } from 'vitest';
import { runBadLinks } from './run-bad-links.ts';

test('a slow content connection is not cut', (context) => runBadLinks(context, 'slow'));
