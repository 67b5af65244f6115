/** Publishes the demo's files as a site. */
import type { Client } from '#api/client/index.ts';
import type { Context } from '../command.ts';
import type { Io } from '../io.ts';
import { localTreeOf } from '../local-tree.ts';
import { SecretsError } from '../publish-guard.ts';
import { createSync } from '../sync/sync-folder.ts';

export interface DemoSite {
  readonly name: string;
  readonly url: string | null;
}

interface Files {
  readonly path: string;
  /** Any web page may read from a gateway, so a user's own files get a name that none can guess. */
  readonly areOwn: boolean;
  readonly cacheFolder: string;
  /** Whether no other pin puts these files into the search index. */
  readonly index: boolean;
}

/**
 * Publishes the files under a name, at the agent's public gateway. Returns null for a single file,
 * which cannot be synced, and for a folder that seems to hold secrets.
 */
export async function publishFiles(client: Client, files: Files, io: Io): Promise<DemoSite | null> {
  const listedMs = Date.now();
  const tree = await localTreeOf(files.path, { hidden: false });
  if (!tree.isFolder) return null;
  const { id } = (await client.getStatus()).cluster;
  const name = files.areOwn ? `files-${id.slice(0, 16)}` : 'docs';
  const context: Context = {
    client,
    io: { ...io, watched: false, env: { XDG_CACHE_HOME: files.cacheFolder } },
    args: [],
    options: { public: true, index: files.index, allowEmpty: true },
    json: false,
    print: () => undefined,
    exit: () => undefined,
  };
  try {
    await createSync(context, name)({ folder: files.path, tree, listedMs });
  } catch (thrown) {
    if (!(thrown instanceof SecretsError)) throw thrown;
    io.err('bellwether: the files are not shown as a site, because some look like secrets\n');
    return null;
  }
  return { name, url: (await client.getName({ name })).url };
}
