/** A fault that all members share reaches the leader's election score last. */
import { expect, test } from 'vitest';
import { createElectionScore } from '#cluster/health/rules/election-score.ts';
import { componentOf, nodeScore } from '#cluster/health/rules/score.ts';

test.each([
  ['ipfs', 'daemon-crash-loop', true, [100, 100, 50]],
  ['ipfs', 'daemon-crash-loop', false, [50, 50, 50]],
  ['agent', 'corrupt', true, [50, 50, 50]],
] as const)('%s: %s, leading: %s', (name, code, leads, expected) => {
  const how = { weight: 2, critical: true };
  const own = nodeScore([
    componentOf('mesh', [], how),
    componentOf(name, [{ code, detail: '' }], how),
  ]);
  const scoreOf = createElectionScore();
  expect([0, 14_000, 15_000].map((ms) => scoreOf(own, leads, ms))).toEqual(expected);
});
