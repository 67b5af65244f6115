/**
 * The snapshot in a Lotus repository, and the note beside it. The note says what the file is, and
 * holds the plan of a renewal that has yet to end. Only the agent's own download is ever deleted.
 */
import { rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { syncPath, writeDurably } from '#base/system/durable-file.ts';
import { checkedJson, readStoredJson } from '#base/system/stored-file.ts';
import type { RenewalPlan } from './rules/renewal-plan.ts';
import type { SnapshotCopy } from './rules/snapshot-copy.ts';

export interface SnapshotNote {
  readonly plan: RenewalPlan | null;
  readonly copy: SnapshotCopy | null;
}

const text = z.string();

const noteSchema: z.ZodType<SnapshotNote> = z.object({
  plan: z
    .object({
      startedAt: text,
      origin: z.union([
        z.object({ type: z.enum(['url', 'file']), location: text }),
        z.object({ type: z.literal('export') }),
      ]),
      key: text,
      takesAny: z.boolean(),
      force: z.boolean(),
      isLastSynced: z.boolean(),
      discardOld: z.boolean(),
      keep: z.boolean(),
      genesis: text.nullable(),
      hadSyncedNode: z.boolean(),
    })
    .nullable(),
  copy: z
    .object({
      status: z.enum(['partial', 'whole', 'doubted', 'verified', 'spare']),
      key: text,
      path: text.nullable(),
      source: text,
      holder: text.nullable(),
      url: text.nullable(),
      orderedAt: text.nullable(),
      version: text.nullable(),
      bytesTotal: z.number().nullable(),
      unpackedBytes: z.number(),
      head: z.object({ genesis: text, height: z.int(), cids: z.array(text) }).nullable(),
      warning: text.nullable(),
    })
    .nullable(),
});

export const noSnapshot: SnapshotNote = { plan: null, copy: null };

export const downloadPath = (repo: string): string => join(repo, 'bellwether-snapshot');
const notePath = (repo: string): string => `${downloadPath(repo)}.json`;

export const pathOf = (repo: string, copy: SnapshotCopy | null): string =>
  copy?.path ?? downloadPath(repo);

/** null unless it is a regular file. */
export async function sizeOfFile(path: string): Promise<number | null> {
  const found = await stat(path).catch(() => null);
  return found?.isFile() ? found.size : null;
}

/** A damaged note costs only the download. */
export function readSnapshotNote(repo: string): SnapshotNote {
  try {
    return readStoredJson(notePath(repo), noteSchema) ?? noSnapshot;
  } catch (thrown) {
    if (asAgentError(thrown).code === 'damaged') return noSnapshot;
    throw thrown;
  }
}

export async function writeSnapshotNote(repo: string, note: SnapshotNote): Promise<void> {
  if (note.plan !== null || note.copy !== null)
    return writeDurably(notePath(repo), checkedJson(note));
  if ((await sizeOfFile(notePath(repo))) === null) return;
  await rm(notePath(repo));
  await syncPath(repo);
}

/** Call it before the note names another file, so that no crash mixes the bytes of two. */
export async function deleteDownload(repo: string): Promise<void> {
  if ((await sizeOfFile(downloadPath(repo))) === null) return;
  await rm(downloadPath(repo));
  await syncPath(repo);
}

export async function forgetSnapshot(repo: string): Promise<void> {
  await deleteDownload(repo);
  await writeSnapshotNote(repo, noSnapshot);
}

/** The time since the download or its note was last written. */
export async function unusedMsOf(repo: string): Promise<Ms> {
  const stats = [downloadPath(repo), notePath(repo)].map((path) => stat(path).catch(() => null));
  const times = (await Promise.all(stats)).map((found) => found?.mtimeMs ?? 0);
  return Date.now() - Math.max(...times);
}
