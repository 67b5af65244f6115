/** The slow scenarios on a DHT of real kubos. */
import { test } from 'vitest';
import { runScenario } from './run.ts';

// It only waits, so the others run beside it.
test.concurrent(
  'kubo gets a site by its CID and its IPNS name, also 16 minutes later',
  { timeout: 1_500_000 },
  (context) => runScenario('later', context),
);

test.concurrent('outages are incidents, and announcing goes on after them and after a crash', (context) =>
  runScenario('outages', context));

test.concurrent('pins come from origins and followed names, and resume after kills', (context) =>
  runScenario('fetching', context));

test.concurrent('a pin ends on a slow link, although its first holder stays frozen', (context) =>
  runScenario('slowLink', context));
