/** The holders and the leader in the simulator: the scenarios and fixed seeds. */
import { expect, test } from 'vitest';
import { runsWholeTables } from '../tables.ts';
import { runReplicationSeed } from './replication/run-replication.ts';
import { replicationScenarios } from './replication/scenarios.ts';
import { runScenarios } from './scenarios/scenarios.ts';

const seeds = runsWholeTables ? 20 : 8;

test('every directed scenario passes', () => {
  expect(runScenarios(replicationScenarios).filter(({ failure }) => failure !== null)).toEqual([]);
});

test('fixed seeds find nothing, although they add, show and delete copies', () => {
  const reports = Array.from({ length: seeds }, (_, i) => runReplicationSeed(1 + i));
  const failed = reports.flatMap(({ seed, failure }) => (failure ? `${seed}: ${failure}` : []));
  expect(failed, 'repeat: npm run sim -- --replication --seed N').toEqual([]);
  for (const key of ['adds', 'edits', 'drops', 'releases', 'shown'] as const)
    expect(reports.reduce((sum, { copies }) => sum + (copies?.[key] ?? 0), 0)).toBeGreaterThan(
      10 * seeds,
    );
  for (const { acknowledged, proposals } of reports)
    expect(acknowledged).toBeLessThanOrEqual(proposals);
});

test.each([
  ['a wiped store ends the listing of a copy that was not allocated to its node', 321466037],
  ['a node does not vouch for a pin whose later change is still ahead of it', 329483407],
  ['a block that is pushed just before a collection stays', 444016154],
])('%s', (_, seed) => {
  expect(runReplicationSeed(seed).failure).toBeNull();
});

test('a seed takes the same course twice', () => {
  expect(runReplicationSeed(7, { keepTrace: true }).hash).toBe(runReplicationSeed(7).hash);
});
