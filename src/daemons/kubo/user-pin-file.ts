/** The file that records which of kubo's pins a user made, and which ipfs-cluster made. */
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { z } from 'zod';
import { writeDurably } from '#base/system/durable-file.ts';
import { readStoredJson } from '#base/system/stored-file.ts';

const noteSchema = z.object({
  name: z.string(),
  direct: z.boolean(),
  /** The catalog's tombstone of this CID, once ipfs-cluster has finished that removal. */
  settled: z.string().nullable(),
});
export type PinNote = z.infer<typeof noteSchema>;

/** The pause between background writes, for each note, since each writes the whole file. */
const apartMsPerNote = 0.05;

const fileSchema = z.object({
  users: z.array(z.tuple([z.string(), noteSchema])),
  cluster: z.array(z.string()),
});

export type UserPinFile = ReturnType<typeof openUserPinFile>;

/** Throws `damaged` for an unreadable file, because starting afresh could lose a user's pins. */
export function openUserPinFile(dataFolder: string) {
  const path = join(dataFolder, 'daemons', 'kubo-pins.json');
  const stored = readStoredJson(path, fileSchema);
  const users = new Map(stored?.users);
  const cluster = new Set(stored?.cluster);
  let exists = stored !== null;
  let isDirty = !exists;
  let writing = Promise.resolve();
  let soonAtMs = 0;

  async function write(): Promise<void> {
    if (!isDirty) return;
    isDirty = false;
    try {
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      await writeDurably(path, JSON.stringify({ users: [...users], cluster: [...cluster] }));
      exists = true;
    } catch (thrown) {
      isDirty = true;
      throw thrown;
    }
  }

  function save(): Promise<void> {
    writing = writing.then(write, write);
    return writing;
  }

  return {
    users: users as ReadonlyMap<string, PinNote>,
    cluster: cluster as ReadonlySet<string>,
    exists: () => exists,
    /** Records who made a pin; null: kubo no longer has it. */
    set: (cid: string, maker: PinNote | 'cluster' | null): void => {
      users.delete(cid);
      cluster.delete(cid);
      if (maker === 'cluster') cluster.add(cid);
      else if (maker !== null) users.set(cid, maker);
      isDirty = true;
    },
    /** Resolves when all changes so far are on disk. */
    save,
    /** The same, unless that would write a large file too often. */
    saveSoon: async (): Promise<void> => {
      if (performance.now() < soonAtMs) return;
      soonAtMs = performance.now() + Math.floor((users.size + cluster.size) * apartMsPerNote);
      await save();
    },
  };
}
