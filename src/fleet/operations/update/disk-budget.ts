/** Limits what an update writes, so that it never fills the disk under the running agent. */

import { AgentError } from '#base/error.ts';
import { freeBytesOf } from '#base/system/disk-space.ts';
import { diskFreeBytesMin } from '#cluster/log/disk.ts';

const reserveBytes = 2 * diskFreeBytesMin;

export const gibibyte = 1024 ** 3;

const sizeOf = (bytes: number): string => `${Math.round(bytes / 1024 ** 2)} MiB`;

export const isFull = async (folder: string): Promise<boolean> =>
  (await freeBytesOf(folder)) < diskFreeBytesMin;

function noRoom(folder: string, what: string, freeBytes: number): AgentError {
  const free = `${sizeOf(freeBytes)} are free, and ${sizeOf(reserveBytes)} stay free for the agent`;
  return new AgentError('disk-full', `the disk of ${folder} is too full for ${what}: ${free}`);
}

export async function needRoom(folder: string, what: string, bytes: number): Promise<void> {
  const freeBytes = await freeBytesOf(folder);
  if (freeBytes - reserveBytes < bytes) throw noRoom(folder, what, freeBytes);
}

/** Returns a filter for streams that throws once they have together passed a limit. */
export async function createBudget(folder: string, what: string, bytesMax: number) {
  const freeBytes = await freeBytesOf(folder);
  let bytes = 0;
  return async function* (chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
    for await (const chunk of chunks) {
      bytes += chunk.length;
      if (bytes > bytesMax) throw new Error(`${what} is larger than ${sizeOf(bytesMax)}`);
      if (bytes > freeBytes - reserveBytes) throw noRoom(folder, what, freeBytes);
      yield chunk;
    }
  };
}
