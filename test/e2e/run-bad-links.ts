/** Runs a scenario of bad-links.ts in a network of its own. */
import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { sh } from '../chaos/shell.ts';
import { needs, withNetwork } from '../machine.ts';
import type { Scenario } from './bad-links.ts';
import { nodeBinary } from './program.ts';

/** Rejects with what was not so. */
export async function runBadLinks(context: TestContext, scenario: Scenario): Promise<void> {
  needs('a packet filter in a network of its own (unshare --net, iptables)', context);
  const [file = '', ...args] = withNetwork;
  const script = join(import.meta.dirname, 'bad-links.ts');
  await sh(file, ...args, nodeBinary(), script, scenario);
}
