/** Stands in for the content engine: files as bytes in memory, under a hash of all of them. */

import { createHash } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { CID } from 'multiformats/cid';
import * as raw from 'multiformats/codecs/raw';
import { create as createDigest } from 'multiformats/hashes/digest';
import { AgentError } from '#base/error.ts';
import type { ContentEngine, ContentReads } from '#content/api.ts';

/** What a test agent uses of an engine. */
export type TestEngine = Pick<
  ContentEngine,
  | 'add'
  | 'addCar'
  | 'unclaimAdded'
  | 'block'
  | 'cat'
  | 'catEach'
  | 'ls'
  | 'sortedPage'
  | 'findObject'
  | 'listObjects'
  | 'distinctBytes'
>;

export interface Stored {
  readonly files: Map<string, Uint8Array>;
  readonly folders: string[];
  readonly single: boolean;
}

const cidOfBytes = (bytes: Uint8Array): string =>
  CID.createV1(
    raw.code,
    createDigest(0x12, createHash('sha256').update(bytes).digest()),
  ).toString();

/** As in the engine, a single top-level entry is the root, and paths are relative to it. */
function rootOf(paths: readonly string[]): string {
  const top = `${paths[0]?.split('/')[0]}/`;
  return paths.every((path) => `${path}/`.startsWith(top)) ? top : '';
}

export async function peekWith(reads: Pick<ContentReads, 'ls' | 'cat'>, cid: string, path: string) {
  const [file, ...others] = await reads.ls(cid, path);
  if (file?.path !== '' || others.length > 0) return null;
  const isSmall = file.bytes <= 256 * 1024;
  return { file, content: isSmall ? await buffer(reads.cat(cid, path)) : null };
}

export function createMemoryContent(items: Map<string, Stored>): TestEngine {
  function stored(cid: string): Stored {
    const found = items.get(cid);
    if (!found) throw new AgentError('not-found', `${cid} is not here`);
    return found;
  }

  return {
    async add(entries) {
      const files = new Map<string, Uint8Array>();
      const folders: string[] = [];
      const all = createHash('sha256');
      for await (const { path, content } of entries) {
        if (content === null) {
          folders.push(path);
          continue;
        }
        const chunks: Uint8Array[] = [];
        for await (const chunk of content) chunks.push(chunk);
        const bytes = Buffer.concat(chunks);
        all.update(path).update(bytes);
        files.set(path, bytes);
      }
      const cid = cidOfBytes(all.digest());
      const bytes = [...files.values()].reduce((sum, each) => sum + each.length, 0);
      const root = rootOf([...files.keys(), ...folders]).length;
      const isNew = !items.has(cid);
      items.set(cid, {
        files: new Map([...files].map(([path, content]) => [path.slice(root), content])),
        folders: folders.map((path) => path.slice(root)).filter((path) => path !== ''),
        single: files.size === 1 && files.has('file'),
      });
      return { cid, bytes, blocks: files.size, files: files.size, isNew };
    },
    addCar: () => Promise.reject(new AgentError('not-built', 'no CARs here')),
    unclaimAdded: () => undefined,
    block: () => Promise.reject(new AgentError('not-found', 'no blocks here')),
    sortedPage: () => Promise.reject(new AgentError('not-found', 'no blocks here')),
    findObject: () => Promise.reject(new AgentError('not-found', 'no blocks here')),
    listObjects: () => Promise.reject(new AgentError('not-found', 'no blocks here')),
    distinctBytes: async () => ({ cids: [], bytes: 0 }),
    async *cat(cid, path, { span } = {}) {
      const { offset, length } = span ?? { offset: 0, length: Infinity };
      const { files, single } = stored(cid);
      const whole = single ? [...files.values()][0] : files.get(path);
      if (!whole) throw new AgentError('not-found', `nothing at '${path}'`);
      const bytes = whole.subarray(offset, offset + length);
      for (let at = 0; at < bytes.length; at += 65_536) yield bytes.subarray(at, at + 65_536);
    },
    async *catEach(listed) {
      for (const { cid } of listed) yield* stored(cid).files.values();
    },
    async ls(cid, path) {
      const { files, folders, single } = stored(cid);
      const [first] = files.values();
      if (single && first) return [{ path: '', type: 'file', bytes: first.length }];
      const at = files.get(path);
      if (at) return [{ path: '', type: 'file', bytes: at.length }];
      return [
        ...folders.map((folder) => ({ path: folder, type: 'directory' as const, bytes: 0 })),
        ...[...files].map(([name, bytes]) => ({
          path: name,
          type: 'file' as const,
          bytes: bytes.length,
        })),
      ];
    },
  };
}
