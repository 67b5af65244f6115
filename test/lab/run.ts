/** Runs a scenario of the lab of distant sites from a test. */
import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { sh } from '../chaos/shell.ts';
import { nodeBinary } from '../e2e/program.ts';
import { needs, withNetwork } from '../machine.ts';
import type { Scenarios } from './main.ts';

/** Prints what the scenario measured. Rejects with what was not so. */
export async function runInLab<Name extends keyof Scenarios>(
  context: TestContext,
  name: Name,
  ...argument: Parameters<Scenarios[Name]>
): Promise<void> {
  needs('a packet filter in a network of its own (unshare --net, iptables)', context);
  needs('a TUN device in a network of its own (/dev/net/tun)', context);
  const [file = '', ...args] = withNetwork;
  const script = join(import.meta.dirname, 'main.ts');
  const words = argument.map((value) => JSON.stringify(value));
  console.log((await sh(file, ...args, nodeBinary(), script, name, ...words)).trim());
}
