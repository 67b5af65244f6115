/** The commands of kubo's RPC that read files and folders. */
import { pipeline } from 'node:stream';
import { createGzip } from 'node:zlib';
import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import type { BlockLoader } from '#content/ipld/car-file.ts';
import { cidText, rawCode } from '#content/ipld/cid-text.ts';
import { sizeOf } from '#content/ipld/file-bytes.ts';
import { childrenOf, sourceOf } from '#content/ipld/folder-entries.ts';
import { treeOf } from '#content/ipld/hash-only.ts';
import { loadEntry, readError } from '#content/ipld/resolve-path.ts';
import type { Agent } from '../../agent.ts';
import { isPlainName, tarOf } from '../../gateway/archives.ts';
import { blockByBlock } from '../../server/byte-range.ts';
import { readersOf } from '../../server/readers.ts';
import { listedAttributes } from '../go-attributes.ts';
import { malformed, type Options } from '../options.ts';
import {
  commaSeparated,
  joinShortTexts,
  jsonHeaders,
  mapItems,
  sendLines,
  sendPieces,
} from '../streams.ts';
import { type KuboCall, one, type RpcCommand, some } from './command.ts';
import { lastNameOf, targetOf } from './paths.ts';

type Deps = Pick<Agent, 'reads' | 'pinset'>;

/** Stored bytes are untrusted, so a browser must not sniff or run them. */
export const byteHeaders = {
  'content-type': 'text/plain',
  'x-stream-output': 1,
  'x-content-type-options': 'nosniff',
  'content-security-policy': "sandbox; default-src 'none'",
};
const unixfsTypes = { directory: 1, file: 2, symlink: 4 };

async function entryAt(agent: Deps, path: string) {
  const { cid, load } = await targetOf(agent, path);
  const entry = await loadEntry(cid, load).catch((thrown: unknown) => {
    throw readError(thrown, path);
  });
  return { cid, entry, load };
}

/** The range applies to the files joined. */
async function cat(agent: Deps, call: KuboCall) {
  const { options } = call;
  const reader = readersOf(agent)(call);
  let offset = options.integer('offset') ?? 0;
  let left = options.integer('length') ?? Number.POSITIVE_INFINITY;
  if (offset < 0 || left < 0)
    throw new AgentError('bad-request', 'offset and length cannot be negative');
  const spans: { cid: string; offset: number; length: number }[] = [];
  for (const path of call.args) {
    const { cid, entry } = await entryAt(agent, path);
    if (entry.type === 'directory' || entry.type === 'object')
      throw new AgentError('bad-request', `this dag node is a ${entry.type}`);
    const length = Math.max(0, Math.min(left, sizeOf(entry) - offset));
    if (length > 0) spans.push({ cid: cidText(cid), offset, length });
    offset = Math.max(0, offset - sizeOf(entry));
    left -= length;
  }
  const total = spans.reduce((sum, { length }) => sum + length, 0);
  reader.reserve(total);
  async function* bytes(): AsyncGenerator<Uint8Array> {
    for (const { cid, ...span } of spans) yield* agent.reads.cat(cid, '', { span });
  }
  const send = await blockByBlock(call.reply, bytes());
  call.reply.headers({ ...byteHeaders, 'x-content-length': total });
  return send();
}

async function linkJson(name: string, cid: CID, bytes: number | undefined, load?: BlockLoader) {
  const bare = { Name: name, Hash: `${cid}`, Size: 0, Type: 0, Target: '' };
  if (cid.code === rawCode) return { ...bare, Size: bytes ?? 0, Type: unixfsTypes.file };
  const entry = load && (await loadEntry(cid, load));
  const link = { ...bare, ...(entry && listedAttributes(entry)) };
  if (entry?.type === 'directory') return { ...link, Type: unixfsTypes.directory };
  if (entry?.type !== 'file') return link;
  if (entry.unixfs.type !== 'symlink')
    return { ...link, Size: sizeOf(entry), Type: unixfsTypes.file };
  const target = Buffer.from(entry.unixfs.data ?? []);
  return { ...link, Size: target.length, Type: unixfsTypes.symlink, Target: String(target) };
}

/** The entries of a folder, or the links of a file to its chunks. */
async function* linksAt(agent: Deps, path: string, options: Options): AsyncGenerator<object> {
  const { entry, load } = await entryAt(agent, path);
  const resolves = options.flag('resolve-type', true) || options.flag('size', true);
  const own = resolves ? load : undefined;
  if (entry.type === 'directory')
    for await (const { name, cid, bytes } of childrenOf(entry, sourceOf(load)))
      yield await linkJson(name, cid, bytes, own);
  if (entry.type === 'file')
    for (const { Hash, Tsize } of entry.node.Links) yield await linkJson('', Hash, Tsize, own);
}

function ls(agent: Deps, call: KuboCall) {
  const { options } = call;
  readersOf(agent)(call);
  const paths = call.args;
  async function* lines(): AsyncGenerator<object> {
    for (const Hash of paths)
      for await (const link of linksAt(agent, Hash, options))
        yield { Objects: [{ Hash, Links: [link] }] };
  }
  async function* whole(): AsyncGenerator<string> {
    for (const [i, path] of paths.entries()) {
      const open = `${i === 0 ? '{"Objects":[' : ','}{"Hash":${JSON.stringify(path)},"Links":[`;
      const links = mapItems(linksAt(agent, path, options), (link) => JSON.stringify(link));
      yield* commaSeparated(open, links, ']}');
    }
    yield ']}\n';
  }
  if (options.flag('stream')) return sendLines(call.reply, lines());
  return sendPieces(call.reply, joinShortTexts(whole()), jsonHeaders);
}

function gzipped(bytes: AsyncIterable<Uint8Array>, level: number): AsyncIterable<Uint8Array> {
  // The last stream is destroyed with any error, so its reader gets it.
  return pipeline(bytes, createGzip({ level }), () => undefined);
}

/** As in kubo, a file is sent in a tar archive unless it is only to be compressed. */
async function get(agent: Deps, call: KuboCall) {
  const { options, reply } = call;
  const compresses = options.flag('compress');
  const level = options.integer('compression-level') ?? -1;
  if (compresses && level !== -1 && (level < 1 || level > 9))
    throw malformed('compression level must be between 1 and 9');
  const reader = readersOf(agent)(call);
  reader.reservePipe();
  const path = call.args.join();
  const { cid, entry, load } = await entryAt(agent, path);
  const isBare = compresses && !options.flag('archive');
  if (isBare && (entry.type === 'directory' || entry.type === 'object'))
    throw new AgentError('bad-request', 'file is not regular');
  const name = lastNameOf(path);
  if (!isPlainName(name))
    throw new AgentError('bad-request', `an archive can't have an entry ${JSON.stringify(name)}`);
  // `ipfs get` refuses a folder's name that ends in a slash.
  const naming = { name, folderSuffix: '' };
  const bytes = isBare ? agent.reads.cat(cidText(cid), '') : tarOf(cid, load, reader.share, naming);
  // Clients draw their progress from it.
  const length =
    entry.type === 'directory' ? treeOf(cid, await load(cid), load).size : sizeOf(entry);
  return sendPieces(reply, compresses ? gzipped(bytes, level) : bytes, {
    ...byteHeaders,
    'content-type': compresses ? 'application/gzip' : 'application/x-tar',
    'x-content-length': length,
  });
}

export const readCommands = (agent: Deps): RpcCommand[] => [
  {
    name: 'cat',
    kind: 'read',
    args: some,
    options: [
      {
        known: ['offset', 'length', 'progress'],
        short: { o: 'offset', l: 'length', p: 'progress' },
      },
    ],
    run: (call) => cat(agent, call),
  },
  {
    name: 'ls',
    kind: 'read',
    args: some,
    options: [
      {
        known: ['resolve-type', 'size', 'stream', 'long', 'human'],
        short: { v: 'headers', l: 'long', s: 'stream', H: 'human', S: 'sort-size' },
      },
    ],
    run: (call) => ls(agent, call),
  },
  {
    name: 'get',
    kind: 'read',
    args: one,
    options: [
      {
        known: ['output', 'archive', 'compress', 'compression-level', 'progress'],
        short: { o: 'output', a: 'archive', C: 'compress', l: 'compression-level', p: 'progress' },
      },
    ],
    run: (call) => get(agent, call),
  },
];
