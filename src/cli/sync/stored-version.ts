/** What a watch needs to know of a name's current version: its outline, and single files of it. */
import { posix } from 'node:path';
import { json } from 'node:stream/consumers';
import type { CID } from 'multiformats/cid';
import { ClientError, type ContentListing } from '#api/client/index.ts';
import { AgentError } from '#base/error.ts';
import { inlineBytes, parseCid } from '#content/ipld/cid-text.ts';
import { walkKey } from '#content/ipld/dag-walk.ts';
import { childrenOf, sourceOf } from '#content/ipld/folder-entries.ts';
import { loadEntry, resolvePath } from '#content/ipld/resolve-path.ts';
import type { Context } from '../command.ts';
import { currentOf } from '../commands/name.ts';
import { contentAt } from '../pin-name.ts';
import type { HashedFile } from './file-table.ts';

export interface Outline {
  readonly files: number;
  readonly hasIndex: boolean;
}

export interface StoredVersion {
  /** null if there is no version, or none that can be listed. */
  outline(): Promise<Outline | null>;
  /** The files that the next version may take over as they are. */
  filesAt(paths: readonly string[]): Promise<Map<string, HashedFile>>;
}

export function outlineOf(items: readonly { path: string; type: string }[]): Outline {
  const files = items.filter(({ type }) => type === 'file');
  return { files: files.length, hasIndex: files.some(({ path }) => path === 'index.html') };
}

/** A sync replaces a version that is lost or no folder, so that is no reason to wait. */
function unlessAbsent(thrown: unknown): null {
  const isAnswer = thrown instanceof ClientError ? thrown.problem : thrown instanceof AgentError;
  const codes = ['not-found', 'unavailable', 'bad-request', 'too-large'];
  if (isAnswer && codes.includes((thrown as AgentError).code)) return null;
  throw thrown;
}

export function createStoredVersion(context: Context, name: string): StoredVersion {
  const { client, options } = context;
  let known: { readonly cid: string; readonly outline: Outline } | null = null;

  const load = async (cid: CID): Promise<Uint8Array> =>
    inlineBytes(cid) ?? (await client.getGatewayContent({ cid: `${cid}`, format: 'raw' })).bytes();

  async function fileAt(root: CID, path: string): Promise<HashedFile | null> {
    const parent = await resolvePath(root, path.split('/').slice(0, -1), load);
    const folder = await loadEntry(parent, load);
    if (folder.type !== 'directory') return null;
    for await (const { name: found, cid, bytes = 0 } of childrenOf(folder, sourceOf(load))) {
      if (found !== posix.basename(path)) continue;
      const { type } = await loadEntry(cid, load);
      return type === 'directory' ? null : { key: walkKey(cid), size: bytes, secret: null };
    }
    return null;
  }

  return {
    outline: async () => {
      const cid = (await currentOf(context, name))?.cid;
      if (cid === undefined) return null;
      if (known?.cid === cid) return known.outline;
      const answer = await contentAt(client, { cid, path: '' }, true).catch(unlessAbsent);
      if (answer === null) return null;
      known = { cid, outline: outlineOf(((await json(answer.body)) as ContentListing).items) };
      return known.outline;
    },
    filesAt: async (paths) => {
      const files = new Map<string, HashedFile>();
      const current = paths.length === 0 || options.full ? null : await currentOf(context, name);
      // The files of a private version have not been checked for secrets.
      if (current === null || (options.public && !current.public)) return files;
      for (const path of paths) {
        const file = await fileAt(parseCid(current.cid, 'cid'), path).catch(unlessAbsent);
        if (file !== null) files.set(path, file);
      }
      return files;
    },
  };
}
