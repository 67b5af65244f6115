/** Agents in the lab of distant sites. distant-sites.long.test.ts has the other links. */
import { test } from 'vitest';
import { runInLab } from '../lab/run.ts';

test('a large write at 150 ms and 2 Mbit/s is acknowledged, and costs no election', (context) =>
  runInLab(context, 'largeWrite', { roundTripMs: 150, kilobits: 2000 }));

test('two workers behind NAT exchange copies, and read from each other', (context) =>
  runInLab(context, 'behindNat', { adds: 10 }));
