/** The files of a round of the profile `fleet`, each with the history of its requests. */
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CID } from 'multiformats/cid';
import { code as rawCode } from 'multiformats/codecs/raw';
import { create as createDigest } from 'multiformats/hashes/digest';
import { sha256 } from 'multiformats/hashes/sha2';
import type { Prng } from '#base/prng.ts';
import { cidOfFile } from '../../e2e/folders.ts';
import type { ChaosNode } from '../cluster.ts';
import { type FileHistory, isClusterPinSince, type Step } from './rules.ts';

export const chunkBytes = 1024 * 1024;

export interface FleetFile extends FileHistory {
  readonly name: string;
  readonly data: Buffer;
  readonly blocks: readonly CID[];
  /** Its most copies. `everywhere` includes the follower. */
  readonly max: number | 'everywhere';
  /** The time, the machine and the answer are for whoever reads a failed round. */
  readonly steps: (Step & { readonly note: string })[];
  ownPinOn: string | null;
  sourceOn: string | null;
  readonly unnotedOn: string[];
}

function leavesOf(data: Buffer): CID[] {
  return Array.from({ length: Math.ceil(data.length / chunkBytes) }, (_, i) => {
    const digest = hash('sha256', data.subarray(i * chunkBytes, (i + 1) * chunkBytes), 'buffer');
    return CID.createV1(rawCode, createDigest(sha256.code, digest));
  });
}

/** No two files share a block. */
export async function createFile(prng: Prng): Promise<FleetFile> {
  const name = `file-${prng.hex(6)}`;
  const data = Buffer.alloc(prng.chance(0.05) ? chunkBytes + 700 : 700, name);
  const max = prng.pick([2, 3, 'everywhere'] as const);
  const cid = await cidOfFile(data);
  const blocks = [CID.parse(cid), ...leavesOf(data)];
  return { cid, name, data, blocks, max, steps: [], ownPinOn: null, sourceOn: null, unnotedOn: [] };
}

export function record(file: FleetFile, step: Step, note: string): void {
  file.steps.push({ ...step, note: `${new Date().toISOString()} ${note}` });
}

/** The text of the agent's notes on who made which kubo pin. Empty while its disk is away. */
export function pinNotesOf({ data }: ChaosNode): string {
  try {
    return readFileSync(join(data, 'daemons/kubo-pins.json'), 'utf8');
  } catch {
    return '';
  }
}

/** The agent compares kubo's pins every 3 s, unless a fault holds up a daemon. */
const notedWithinMs = 15_000;

/** After a power cut, the manual lets the agent take such a pin for a user's. */
export function markUnnotedPins(files: readonly FleetFile[], node: ChaosNode): void {
  const notes = pinNotesOf(node);
  const sinceMs = Date.now() - notedWithinMs;
  for (const { cid, steps, unnotedOn } of files)
    if (steps.some((step) => isClusterPinSince(step, sinceMs)) && !notes.includes(cid))
      unnotedOn.push(node.name);
}
