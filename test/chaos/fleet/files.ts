/** The files of a round of the profile `fleet`, each with the history of its requests. */
import { hash } from 'node:crypto';
import { CID } from 'multiformats/cid';
import { code as rawCode } from 'multiformats/codecs/raw';
import { create as createDigest } from 'multiformats/hashes/digest';
import { sha256 } from 'multiformats/hashes/sha2';
import type { Prng } from '../../../src/base/prng.ts';
import { cidOfFile } from '../../e2e/folders.ts';
import type { FileHistory, Step } from './rules.ts';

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
  return { cid, name, data, blocks, max, steps: [], ownPinOn: null, sourceOn: null };
}

export function record(file: FleetFile, step: Step, note: string): void {
  file.steps.push({ ...step, note: `${new Date().toISOString()} ${note}` });
}
