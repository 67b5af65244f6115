/** Upgrades of fleets whose kubos are public, in a network namespace with no way out. */
import { beforeAll, test } from 'vitest';
import { runScenario } from '../ipfs-network/run.ts';
import { programOfCommit, releasedCommits } from './releases.ts';

// A build needs the registry, which the namespace can't reach.
beforeAll(() => void programOfCommit(releasedCommits['0.7.0']), 1_800_000);

test('public managed kubos end private, lose no copy, and 0.7 still reaches them', (context) =>
  runScenario('upgradeToPrivate', context));

test('with `privateNetwork: false` they stay public throughout', (context) =>
  runScenario('upgradeAsPublic', context));

test("users' own public kubos go on storing without a failed write, under an incident", (context) =>
  runScenario('upgradeOwnKubos', context));
