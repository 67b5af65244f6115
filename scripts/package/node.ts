/** Puts a Node into the folder of an archive or a .deb. It comes from npm's registry. */
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';

/** Takes the newest build of the floor's major version. */
export function addNode(tree: string, floor: string, cpu: string, work: string): void {
  const words = ['pack', `node-linux-${cpu}@^${floor}`, '--loglevel=error'];
  const file = execFileSync('npm', words, { cwd: work, encoding: 'utf8' }).trim();
  // Installed systemd units name this folder.
  const folder = join(tree, 'node_modules/.node');
  mkdirSync(folder, { recursive: true });
  const flags = ['--no-same-owner', '--strip-components=1', '-C', folder];
  execFileSync('tar', ['-xzf', join(work, file), ...flags, 'package/bin/node', 'package/LICENSE']);
}
