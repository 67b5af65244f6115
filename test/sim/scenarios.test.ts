/** The directed scenarios of the simulator. */
import { expect, test } from 'vitest';
import { runScenarios, scenarios } from './scenarios/scenarios.ts';

test('every directed scenario passes', () => {
  const results = runScenarios();
  expect(results.filter(({ failure }) => failure !== null)).toEqual([]);
  expect(results).toHaveLength(scenarios.length);
});
