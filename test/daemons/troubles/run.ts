/** Runs rows of the table in a network with no way out. It fails with the row's assertion. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import type { TestContext } from 'vitest';
import { nodeBinary } from '../../e2e/program.ts';
import { needs, withNetwork } from '../../machine.ts';
import type { Setup } from './main.ts';
import type { Row } from './rows.ts';

export async function runRows(
  setup: Setup,
  rows: readonly Row[],
  context: TestContext,
): Promise<void> {
  needs('a network of its own for a process (unshare --net, ip)', context);
  if (rows.includes('cutOff'))
    needs('a packet filter in a network of its own (unshare --net, iptables)', context);
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-troubles-'));
  const [file = '', ...args] = withNetwork;
  const words = [...args, nodeBinary(), join(import.meta.dirname, 'main.ts'), dir, setup, ...rows];
  try {
    await execa(file, words, { cancelSignal: context.signal, killSignal: 'SIGKILL' });
  } finally {
    rmSync(dir, { recursive: true, force: true, maxRetries: 10 });
  }
}
