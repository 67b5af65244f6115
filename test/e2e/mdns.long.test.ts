/** Members that know each other's addresses no more, in a network that is made for them. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'vitest';
import { sh } from '../chaos/shell.ts';
import { needs, withNetwork } from '../machine.ts';
import { nodeBinary } from './program.ts';

test('all machines of a LAN get new addresses, while down and while running: mDNS finds them', async (context) => {
  needs('a network of its own for a process (unshare --net, ip)', context);
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-mdns-'));
  const [file = '', ...args] = withNetwork;
  try {
    // Fails with what was not so.
    await sh(file, ...args, nodeBinary(), join(import.meta.dirname, 'moving-lan.ts'), dir);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});
