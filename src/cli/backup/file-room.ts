/** Keeps a backup file with content from filling its disk, which an agent may need for its log. */
import { statSync } from 'node:fs';
import type { Client } from '#api/client/index.ts';
import { diskSpaceOf, freeBytesOf, reserveBytesDefault } from '#base/system/disk-space.ts';
import { sizeOf } from '#base/words.ts';
import { ExitError } from '../exit-code.ts';

/** The free space is read again after so many bytes. */
const stepBytes = 16 * 1024 * 1024;
/** A small disk without an agent, such as a USB stick, keeps at most this part of it free. */
const reserveShareMax = 0.05;

type Bytes = AsyncIterable<Uint8Array>;

/** What the agent can't tell counts as nothing, since the writing is watched too. */
async function contentBytesOf(client: Client): Promise<number> {
  const [files, usage] = await Promise.all([
    client.listFiles({ tree: true, limit: 1 }).catch(() => null),
    client.getUsage().catch(() => null),
  ]);
  const listed = (files?.bytes ?? 0) + (usage?.oldVersions?.bytes ?? 0);
  // Pins may share more blocks than the listing knows, and there is no more than the stores have.
  const stored = usage?.nodes.reduce((sum, node) => sum + (node.bytesStored ?? Infinity), 0);
  return Math.min(listed, stored ?? Infinity);
}

async function agentReserveOf(client: Client): Promise<number> {
  const list = await client.listSettings().catch(() => null);
  const value = list?.settings.find(({ key }) => key === 'content.reserveBytes')?.value;
  return typeof value === 'number' ? value : reserveBytesDefault;
}

/**
 * Throws unless the cluster's content fits into the folder. The result passes a backup's bytes on,
 * and throws before they take the reserve. `data` is the local agent's folder.
 */
export async function checkRoom(
  client: Client,
  folder: string,
  data: string | null,
): Promise<(backup: Bytes) => Bytes> {
  const { totalBytes, freeBytes } = await diskSpaceOf(folder);
  // Some shares report no size at all.
  if (totalBytes === 0) return (backup) => backup;
  const agentDisk = data === null ? null : statSync(data, { throwIfNoEntry: false })?.dev;
  const reserveBytes =
    agentDisk === statSync(folder).dev
      ? await agentReserveOf(client)
      : Math.min(reserveBytesDefault, reserveShareMax * totalBytes);
  const refusal = (needed: string): ExitError =>
    new ExitError(
      'failure',
      `the content takes ${needed}, and ${folder} has ${sizeOf(freeBytes)} free, of which ` +
        `${sizeOf(reserveBytes)} must stay free. No backup was made. Choose another disk, send ` +
        'the content to a folder or bucket with --to, or leave it out with --catalog-only',
    );
  const bytes = await contentBytesOf(client);
  if (bytes > 0 && bytes > freeBytes - reserveBytes) throw refusal(`about ${sizeOf(bytes)}`);
  return async function* watched(backup) {
    let written = 0;
    let checked = 0;
    for await (const chunk of backup) {
      written += chunk.length;
      if (written - checked >= stepBytes) {
        checked = written;
        if ((await freeBytesOf(folder)) < reserveBytes) throw refusal(`over ${sizeOf(written)}`);
      }
      yield chunk;
    }
  };
}
