/**
 * Reads blocks from the files of a kubo on this machine. Through the RPC API, reading a DAG back
 * costs more CPU time than kubo needs to fetch it. It also replaces the file of a corrupt block.
 *
 * A file that is found is the one that kubo reads. Nothing follows from one that is not found: the
 * repository may have another layout, or belong to another user.
 */
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { z } from 'zod';
import { writeDurably } from '#base/system/durable-file.ts';
import { bareHostOf, isLoopback } from '#base/system/loopback.ts';
import type { DaemonClient } from '#daemons/daemon-client.ts';
import { rpc } from '#daemons/kubo/kubo-rpc.ts';
import { httpBaseOf } from '#daemons/listen-address.ts';
import type { BlockKey } from '../../ipld/cid-text.ts';

const idSchema = z.object({ ID: z.string() });
const systemSchema = z.object({ environment: z.object({ IPFS_PATH: z.string() }) });
const configSchema = z.object({ Identity: z.object({ PeerID: z.string() }) });
const specSchema = z.object({
  mounts: z.array(
    z.object({ mountpoint: z.string(), path: z.string(), shardFunc: z.string().optional() }),
  ),
});
const usualSharding = '/repo/flatfs/shard/v1/next-to-last/2';

export interface RepoFiles {
  /** The folder of the blocks. */
  readonly folder: string;
  /** null if there is no such file. */
  read(key: BlockKey): Promise<Uint8Array | null>;
  /** Replaces the file in one step, as kubo itself writes it. */
  replace(key: BlockKey, bytes: Uint8Array): Promise<void>;
}

const jsonIn = async (file: string): Promise<unknown> => JSON.parse(await readFile(file, 'utf8'));

/** null unless the repository is in kubo's usual layout, and is the one of this very kubo. */
export async function openRepoFiles(
  client: DaemonClient,
  { folder, signal }: { readonly folder: string | undefined; readonly signal: AbortSignal },
): Promise<RepoFiles | null> {
  if (!isLoopback(bareHostOf(new URL(httpBaseOf(client.url))))) return null;
  try {
    const named = async (): Promise<string> =>
      (await client.json(systemSchema, rpc('diag/sys', signal))).environment.IPFS_PATH;
    const repo = folder ?? ((await named()) || join(homedir(), '.ipfs'));
    const { ID } = await client.json(idSchema, rpc('id', signal));
    if (configSchema.parse(await jsonIn(join(repo, 'config'))).Identity.PeerID !== ID) return null;
    const { mounts } = specSchema.parse(await jsonIn(join(repo, 'datastore_spec')));
    const blocks = mounts.find(({ mountpoint }) => mountpoint === '/blocks');
    if (blocks?.shardFunc !== usualSharding) return null;
    // A file's name is the key without its multibase prefix.
    const fileOf = (key: BlockKey): string =>
      join(repo, blocks.path, key.slice(-3, -1), `${key.slice(1)}.data`);
    return {
      folder: join(repo, blocks.path),
      read: (key) => readFile(fileOf(key)).catch(() => null),
      replace: (key, bytes) => writeDurably(fileOf(key), bytes),
    };
  } catch {
    return null;
  }
}
