/** Agents in the lab of distant sites. */
import { test } from 'vitest';
import { runInLab } from '../lab/run.ts';

test('a large write at 150 ms and 2 Mbit/s is acknowledged, and costs no election', (context) =>
  runInLab(context, 'largeWrite', { roundTripMs: 150, kilobits: 2000 }));

test('two workers behind NAT exchange copies, and read from each other', (context) =>
  runInLab(context, 'behindNat', { adds: 10 }));

test('a large write with 1% loss costs no election', (context) =>
  runInLab(context, 'largeWrite', { roundTripMs: 150, loss: 0.01 }));

test('a large write at 10 Mbit/s costs no election with the preset lan', (context) =>
  runInLab(context, 'largeWrite', { roundTripMs: 150, kilobits: 10_000, preset: 'lan' }));

test('100 adds behind NAT get their two copies', (context) =>
  runInLab(context, 'behindNat', { adds: 100 }));

test('a large put succeeds under the send limit, and no repair begins', (context) =>
  runInLab(context, 'sendLimit', { megabytes: 8 }));

test('adds far from the leader get their copies', (context) =>
  runInLab(context, 'farAdd', { adds: 10 }));
