/**
 * The key of a kubo's private network, in its repo. The agent writes the flock's key there, puts
 * the next one in its place after a rotation, takes it away again when that is no longer wanted,
 * and touches no other key. Which keys it wrote is noted beside them, by their hashes.
 */
import { hash } from 'node:crypto';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { writeDurably } from '../../system/durable-file.ts';
import { CauseError } from '../cause.ts';

const noteName = 'swarm.key.written-by-bellwether';

/** An empty file, as an earlier version left after a power cut, says nothing and is nobody's. */
const textIn = (file: string): string | null =>
  (existsSync(file) && readFileSync(file, 'utf8').trim()) || null;
const hashOf = (key: string): string => hash('sha256', key, 'hex');

/** `flock`: text of the flock's key file; `wanted`: this kubo shall be private. */
export async function setSwarmKey(folder: string, cluster: string, wanted: boolean): Promise<void> {
  const file = join(folder, 'swarm.key');
  const note = join(folder, noteName);
  const key = cluster.trim();
  const there = textIn(file);
  const written = textIn(note)?.split('\n') ?? [];
  const ours = there === null || written.includes(hashOf(there));
  if (!wanted) {
    if (ours) rmSync(file, { force: true });
    rmSync(note, { force: true });
    return;
  }
  if (!ours && there !== key)
    throw new CauseError(
      'bad-config',
      `${file} holds another key than the flock's; take it away, or set privateNetwork to false`,
    );
  // Both are noted before the key changes: whichever a crash leaves there is known as ours.
  const hashes = [...new Set([there ?? key, key])].map(hashOf).join('\n');
  if (written.join('\n') !== hashes) await writeDurably(note, `${hashes}\n`);
  if (there !== key) await writeDurably(file, cluster);
}

/** The flock's key has changed since this kubo read its own, which it does only when it starts. */
export const hasOldKey = (folder: string, cluster: string): boolean =>
  textIn(join(folder, 'swarm.key')) !== cluster.trim();
