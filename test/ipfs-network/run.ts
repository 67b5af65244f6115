/** Runs a scenario where it can reach nothing but loopback. It fails with the scenario's assertion. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import type { TestContext } from 'vitest';
import { debianProgram } from '../debian-programs.ts';
import { nodeBinary } from '../e2e/program.ts';
import { needs, withNetwork } from '../machine.ts';
import type { Scenario } from './main.ts';

export async function runScenario(name: Scenario, context: TestContext): Promise<void> {
  needs('a network of its own for a process (unshare --net, ip)', context);
  await debianProgram('caddy');
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-ipfs-network-'));
  const [file = '', ...args] = withNetwork;
  const words = [...args, nodeBinary(), join(import.meta.dirname, 'main.ts'), name, dir];
  try {
    await execa(file, words, { cancelSignal: context.signal, killSignal: 'SIGKILL' });
  } finally {
    rmSync(dir, { recursive: true, force: true, maxRetries: 10 });
  }
}
