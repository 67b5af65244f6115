/** The `files` commands of kubo's RPC that read. */

import type { CID } from 'multiformats/cid';
import { attributesOfEntry } from '#content/ipld/attributes.ts';
import { cidText, rawCode } from '#content/ipld/cid-text.ts';
import { sizeOf } from '#content/ipld/file-bytes.ts';
import { childrenOf, sourceOf } from '#content/ipld/folder-entries.ts';
import { treeOf } from '#content/ipld/hash-only.ts';
import { type Entry, loadEntry } from '#content/ipld/resolve-path.ts';
import { linkTargetOf } from '../../gateway/archives.ts';
import { blockByBlock } from '../../server/byte-range.ts';
import { readersOf } from '../../server/readers.ts';
import { goModes } from '../go-attributes.ts';
import { off } from '../options.ts';
import { commaSeparated, joinShortTexts, jsonHeaders, sendPieces } from '../streams.ts';
import { type KuboCall, one, optional, type RpcCommand } from './command.ts';
import {
  checkedPath,
  contentNode,
  failure,
  isContentPath,
  isFolder,
  lookUp,
  type MfsDeps,
  type MfsNode,
  rootOf,
  split,
  within,
} from './mfs.ts';
import { byteHeaders } from './reads.ts';

const nodeTypes = { file: 0, directory: 1 } as const;

const bytesIn = (entry: Entry): number => (entry.type === 'directory' ? 0 : sizeOf(entry));

const nameJson = (Name: string) => ({ Name, Type: nodeTypes.file, Size: 0, Hash: '' });

const longJson = (Name: string, cid: CID, entry: Entry) => ({
  Name,
  Type: entry.type === 'directory' ? nodeTypes.directory : nodeTypes.file,
  Size: bytesIn(entry),
  Hash: `${cid}`,
});

async function* listed(name: string, node: MfsNode, isLong: boolean): AsyncGenerator<string> {
  const { entry, load } = node;
  if (entry.type !== 'directory')
    return yield JSON.stringify(isLong ? longJson(name, node.cid, entry) : nameJson(name));
  for await (const { name, cid, bytes } of childrenOf(entry, sourceOf(load))) {
    if (!isLong) yield JSON.stringify(nameJson(name));
    else if (cid.code === rawCode && bytes !== undefined)
      yield JSON.stringify({ ...nameJson(name), Size: bytes, Hash: `${cid}` });
    else yield JSON.stringify(longJson(name, cid, await loadEntry(cid, load)));
  }
}

async function ls(agent: MfsDeps, call: KuboCall) {
  readersOf(agent)(call);
  const path = checkedPath(call.args[0] ?? '/');
  const node = await lookUp(await rootOf(agent, call), path);
  if (node.entry.type === 'directory' && node.entry.node.Links.length === 0)
    return { Entries: null };
  const entries = listed(split(path)[1], node, call.options.flag('long'));
  return sendPieces(
    call.reply,
    joinShortTexts(commaSeparated('{"Entries":[', entries, ']}\n')),
    jsonHeaders,
  );
}

function attributesJson(entry: Entry): object {
  const { mode } = attributesOfEntry(entry) ?? {};
  const { secs, nsecs } = ('unixfs' in entry && entry.unixfs.mtime) || {};
  const type = entry.type === 'directory' ? goModes.directory : 0;
  const own = mode === undefined ? undefined : type + (mode & 0o777);
  const bits = linkTargetOf(entry) === null ? own : goModes.symlink + 0o777;
  return {
    Mode: bits?.toString(8).padStart(4, '0'),
    Mtime: Number(secs) || undefined,
    MtimeNsecs: nsecs || undefined,
  };
}

async function stat(agent: MfsDeps, call: KuboCall) {
  const [path = ''] = call.args;
  const { cid, entry, load } = isContentPath(call, path)
    ? await contentNode(agent, path)
    : await lookUp(await rootOf(agent, call), checkedPath(path));
  if (entry.type === 'object') throw failure('not unixfs node (proto or raw)');
  return {
    Hash: `${cid}`,
    Size: bytesIn(entry),
    CumulativeSize: treeOf(cid, await load(cid), load).size,
    Blocks: 'unixfs' in entry ? entry.node.Links.length : 0,
    Type: entry.type === 'directory' ? 'directory' : 'file',
    ...attributesJson(entry),
  };
}

/** The size of a file that can be opened. */
export function openedSize(path: string, node: MfsNode): number {
  if (isFolder(node)) throw failure(`${path} was not a file`);
  if (linkTargetOf(node.entry) !== null) throw failure('symlinks not yet supported');
  return sizeOf(node.entry);
}

async function read(agent: MfsDeps, call: KuboCall) {
  const { options } = call;
  const reader = readersOf(agent)(call);
  const path = checkedPath(call.args.join());
  const node = await lookUp(await rootOf(agent, call), path).catch(within(path));
  const size = openedSize(path, node);
  const offset = options.integer('offset') ?? 0;
  const count = options.integer('count') ?? size;
  if (offset < 0) throw failure('cannot specify negative offset');
  if (offset > size) throw failure(`offset was past end of file (${offset} > ${size})`);
  if (count < 0) throw failure("cannot specify negative 'count'");
  const length = Math.min(count, size - offset);
  reader.reserve(length);
  async function* bytes(): AsyncGenerator<Uint8Array> {
    if (length > 0) yield* agent.reads.cat(cidText(node.cid), '', { span: { offset, length } });
  }
  const send = await blockByBlock(call.reply, bytes());
  call.reply.headers(byteHeaders);
  return send();
}

/** Every edit is durable when it is answered, so this only reads. */
async function flush(agent: MfsDeps, call: KuboCall) {
  const path = checkedPath(`/${call.args.join()}`);
  return { Cid: `${(await lookUp(await rootOf(agent, call), path)).cid}` };
}

export const mfsReadCommands = (agent: MfsDeps): RpcCommand[] => [
  {
    name: 'files/ls',
    kind: 'read',
    args: optional,
    // kubo-rpc-client sends `stream`, and `length` beside `count`. kubo ignores both.
    options: [{ known: ['long', 'U', 'stream'], short: { l: 'long' } }],
    run: (call) => ls(agent, call),
  },
  {
    name: 'files/stat',
    kind: 'read',
    args: one,
    options: [{ known: ['format', 'hash', 'size'], fixed: { 'with-local': off } }],
    run: (call) => stat(agent, call),
  },
  {
    name: 'files/read',
    kind: 'read',
    args: one,
    options: [{ known: ['offset', 'count', 'length'], short: { o: 'offset', n: 'count' } }],
    run: (call) => read(agent, call),
  },
  { name: 'files/flush', kind: 'read', args: optional, run: (call) => flush(agent, call) },
];
