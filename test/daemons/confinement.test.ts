/** A confined kubo and a stranger's kubo, in a network namespace with no way out. */
import { test } from 'vitest';
import { runScenario } from '../ipfs-network/run.ts';

test('no absent setting lets a stranger read from a private kubo', (context) =>
  runScenario('privateKubo', context));

test('a kubo that becomes local no longer serves its earlier peer', (context) =>
  runScenario('localKubo', context));
