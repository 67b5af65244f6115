/**
 * Manages `swarm.key` in a kubo repo. The agent writes the cluster's network key there, replaces it
 * after a rotation and removes it when the private network is disabled. It never touches a key that
 * it did not write. A file beside the key records the hashes of the keys that it wrote.
 */
import { hash } from 'node:crypto';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { writeDurably } from '../../system/durable-file.ts';
import { CauseError } from '../cause.ts';

const noteName = 'swarm.key.written-by-bellwether';

/** An empty file, which older versions could leave after a power cut, counts as absent. */
const textIn = (file: string): string | null =>
  (existsSync(file) && readFileSync(file, 'utf8').trim()) || null;
const hashOf = (key: string): string => hash('sha256', key, 'hex');

/** `cluster` is the text of the cluster's key file. `wanted` enables the private network. */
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
      `${file} is not the cluster's network key; remove it or set privateNetwork to false`,
    );
  // Record both hashes first, so that either key is recognized as ours after a crash.
  const hashes = [...new Set([there ?? key, key])].map(hashOf).join('\n');
  if (written.join('\n') !== hashes) await writeDurably(note, `${hashes}\n`);
  if (there !== key) await writeDurably(file, cluster);
}

/** Whether the cluster's key has changed since this kubo started and read its own. */
export const hasOldKey = (folder: string, cluster: string): boolean =>
  textIn(join(folder, 'swarm.key')) !== cluster.trim();
