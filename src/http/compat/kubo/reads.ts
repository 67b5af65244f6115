/** The commands of kubo's RPC that read files, folders and DAGs, and say who answers. */
import type { CID } from 'multiformats/cid';
import { AgentError } from '../../../base/error.ts';
import type { BlockLoader } from '../../../content/formats/car-file.ts';
import { cidReferenceOf } from '../../../content/formats/cid-reference.ts';
import { cidText, parseCid, rawCode } from '../../../content/formats/cid-text.ts';
import { sizeOf } from '../../../content/formats/file-bytes.ts';
import { childrenOf, sourceOf } from '../../../content/formats/folder-entries.ts';
import { loadEntry, readError, resolvePath } from '../../../content/formats/resolve-path.ts';
import { carStream } from '../../../content/formats/scoped-car.ts';
import { blockLoader } from '../../../pinset/references.ts';
import type { Agent } from '../../agent.ts';
import { readersOf } from '../../server/readers.ts';
import type { Exchange, Route } from '../../server/route.ts';
import { versionsOf } from '../command.ts';
import { type Options, off, unsupported } from '../options.ts';
import { enclosed, joined, jsonHeaders, mapped, sendLines, sendPieces } from '../streams.ts';
import { argumentsOf, rpc } from './command.ts';

type Deps = Pick<Agent, 'block' | 'cat' | 'status'>;

/** Stored bytes are untrusted, so a browser must not sniff or run them. */
export const byteHeaders = {
  'content-type': 'text/plain',
  'x-stream-output': 1,
  'x-content-type-options': 'nosniff',
  'content-security-policy': "sandbox; default-src 'none'",
};
const unixfsTypes = { directory: 1, file: 2, symlink: 4 };

export interface Start {
  /** In the version that the client gave. */
  readonly root: CID;
  readonly names: readonly string[];
  readonly load: BlockLoader;
}

export function startOf(agent: Deps, path: string): Start {
  if (path.startsWith('/ipns/')) throw unsupported('a path under /ipns/');
  const { cid, spelling, names } = cidReferenceOf(path);
  const parsed = parseCid(cid, 'cid');
  const root = spelling.startsWith('Qm') ? parsed.toV0() : parsed;
  return { root, names, load: blockLoader(agent, root) };
}

export async function targetOf(agent: Deps, path: string) {
  const { root, names, load } = startOf(agent, path);
  return { cid: await resolvePath(root, names, load), load };
}

async function entryAt(agent: Deps, path: string) {
  const { cid, load } = await targetOf(agent, path);
  const entry = await loadEntry(cid, load).catch((thrown: unknown) => {
    throw readError(thrown, path);
  });
  return { cid, entry, load };
}

/** The range applies to the files joined. */
async function cat(agent: Deps, options: Options, exchange: Exchange) {
  const reader = readersOf(agent)(exchange);
  let offset = options.integer('offset') ?? 0;
  let left = options.integer('length') ?? Number.POSITIVE_INFINITY;
  if (offset < 0 || left < 0)
    throw new AgentError('bad-request', 'offset and length cannot be negative');
  const spans: { cid: string; offset: number; length: number }[] = [];
  for (const path of argumentsOf(options)) {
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
    for (const { cid, ...span } of spans) yield* agent.cat(cid, '', span);
  }
  return sendPieces(exchange.reply, bytes(), { ...byteHeaders, 'x-content-length': total });
}

async function linkJson(name: string, cid: CID, bytes: number | undefined, load?: BlockLoader) {
  const link = { Name: name, Hash: `${cid}`, Size: 0, Type: 0, Target: '' };
  if (cid.code === rawCode) return { ...link, Size: bytes ?? 0, Type: unixfsTypes.file };
  const entry = load && (await loadEntry(cid, load));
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

function ls(agent: Deps, options: Options, exchange: Exchange) {
  readersOf(agent)(exchange);
  const paths = argumentsOf(options);
  async function* lines(): AsyncGenerator<object> {
    for (const Hash of paths)
      for await (const link of linksAt(agent, Hash, options))
        yield { Objects: [{ Hash, Links: [link] }] };
  }
  async function* whole(): AsyncGenerator<string> {
    for (const [i, path] of paths.entries()) {
      const open = `${i === 0 ? '{"Objects":[' : ','}{"Hash":${JSON.stringify(path)},"Links":[`;
      const links = mapped(linksAt(agent, path, options), (link) => JSON.stringify(link));
      yield* enclosed(open, links, ']}');
    }
    yield ']}\n';
  }
  if (options.flag('stream')) return sendLines(exchange.reply, lines());
  return sendPieces(exchange.reply, joined(whole()), jsonHeaders);
}

async function exportDag(agent: Deps, options: Options, exchange: Exchange) {
  const reader = readersOf(agent)(exchange);
  reader.reserve(Number.POSITIVE_INFINITY);
  const { cid, load } = await targetOf(agent, argumentsOf(options).join());
  const scope = { scope: 'all', bytes: null, hasDuplicates: false } as const;
  const car = carStream(load, { target: cid, proof: [] }, scope, reader.share);
  return sendPieces(exchange.reply, car, byteHeaders);
}

export const createRpcReadRoutes = (agent: Deps, version: string): Route[] => [
  rpc('cat', 'read', [{ known: ['offset', 'length', 'progress'] }], (options, exchange) =>
    cat(agent, options, exchange),
  ),
  rpc(
    'ls',
    'read',
    [{ known: ['resolve-type', 'size', 'stream'], fixed: { long: off } }],
    (...how) => ls(agent, ...how),
  ),
  rpc('dag/export', 'read', [{ known: ['progress'], fixed: { 'local-only': off } }], (...how) =>
    exportDag(agent, ...how),
  ),
  rpc('version', 'read', [{ known: ['number', 'commit', 'repo', 'all'] }], () => ({
    Version: versionsOf(version).kubo,
    Commit: '',
    Repo: '',
    System: `${process.arch}/${process.platform}`,
    Golang: '',
  })),
  rpc(
    'id',
    'read',
    [{ known: ['format'], fixed: { 'peerid-base': ['b58mh'] } }],
    async (options) => {
      const { peerId } = (await agent.status()).node;
      if ((options.text('arg') ?? peerId) !== peerId) throw unsupported('the id of another peer');
      const AgentVersion = `bellwether/${version}`;
      return { ID: peerId, PublicKey: '', Addresses: [], AgentVersion, Protocols: [] };
    },
  ),
];
