/** The whole fleet from any node, where no node can reach another's HTTP port. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'vitest';
import { sh } from '../chaos/shell.ts';
import { nodeBinary } from '../e2e/program.ts';
import { needs, withNetwork } from '../machine.ts';
import { daemonBinary } from './binaries.ts';
import { chromiumPath } from './browser.ts';

test('four machines with the defaults of deploy.md: usage, daemons, audit and dashboard', async (context) => {
  needs('a network of its own for a process (unshare --net, ip)', context);
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-fleet-'));
  const programs = [daemonBinary('ipfs'), chromiumPath()];
  const script = join(import.meta.dirname, 'fleet-machines.ts');
  const [file = '', ...args] = withNetwork;
  try {
    // Fails with the script's assertion.
    await sh(file, ...args, nodeBinary(), script, dir, ...programs);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});
