/** The commands of kubo's RPC that put and get single blocks and IPLD nodes. */

import { Readable } from 'node:stream';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { AgentError } from '#base/error.ts';
import { carHeader, sectionHead } from '#content/ipld/car-file.ts';
import { dagPbCode, rawCode } from '#content/ipld/cid-text.ts';
import { linksOf } from '#content/ipld/dag.ts';
import {
  type Codec,
  codecOf,
  decodeNode,
  encodeNode,
  transcode,
} from '#content/ipld/ipld-codecs.ts';
import { resolvePath } from '#content/ipld/resolve-path.ts';
import type { Agent } from '../../agent.ts';
import { noteSubjects } from '../../server/audit-trail.ts';
import { writeOptionsOf } from '../../server/fields.ts';
import { readersOf } from '../../server/readers.ts';
import type { Exchange } from '../../server/route.ts';
import { partBytesOf } from '../multipart.ts';
import type { OptionRules } from '../options.ts';
import { sendLines } from '../streams.ts';
import { uploadOf, withFiles } from '../uploads.ts';
import { pinOne } from '../users-pins.ts';
import { type KuboCall, one, type RpcCommand } from './command.ts';
import { startOf, targetOf } from './paths.ts';
import { byteHeaders } from './reads.ts';

type Deps = Pick<Agent, 'reads' | 'pinset'>;

const blockBytesMax = 2 * 1024 * 1024;
const blocksMax = 10_000;

/** The names of codecs in the old option `format`. */
const formats: Readonly<Record<string, string>> = {
  v0: 'dag-pb',
  protobuf: 'dag-pb',
  cbor: 'dag-cbor',
};

/**
 * A block with links is stored under its raw CID, since a pin of its own CID needs the whole DAG.
 * Such a pin then finds the block by its multihash.
 */
async function store(agent: Deps, cid: CID, bytes: Uint8Array, pins: boolean, at: Exchange) {
  const isWhole = linksOf(cid, bytes).length === 0;
  const root = isWhole ? cid : CID.createV1(rawCode, cid.multihash);
  const car = Readable.from([carHeader([root]), sectionHead(root.bytes, bytes.length), bytes]);
  await agent.pinset.pins.add({ car }, uploadOf(pins && isWhole ? {} : null, at));
  if (pins && !isWhole) await pinOne(agent.pinset.pins, `${cid}`, {}, writeOptionsOf(at.request));
  noteSubjects(at.request, [`${cid}`]);
}

interface Put {
  readonly codec: Codec;
  readonly version: 0 | 1;
  readonly convert: (bytes: Uint8Array) => Uint8Array;
  readonly answer: (cid: CID, bytes: Uint8Array) => object;
}

async function put(agent: Deps, call: KuboCall, how: Put) {
  const pins = call.options.flag('pin');
  const answers: object[] = [];
  await withFiles(call, async (files) => {
    for await (const { content } of files) {
      if (answers.length === blocksMax)
        throw new AgentError('too-large', `the request has over ${blocksMax} blocks`);
      const bytes = how.convert(await partBytesOf(content, blockBytesMax, 'a block'));
      const cid = CID.create(how.version, how.codec.code, await sha256.digest(bytes));
      await store(agent, cid, bytes, pins, call);
      answers.push(how.answer(cid, bytes));
    }
  });
  return sendLines(call.reply, answers);
}

function putBlock(agent: Deps, call: KuboCall) {
  const { options } = call;
  const format = options.text('format');
  const name = format === undefined ? options.text('cid-codec') : (formats[format] ?? format);
  return put(agent, call, {
    codec: codecOf(name ?? 'raw'),
    version: format === 'v0' ? 0 : 1,
    convert: (bytes) => bytes,
    answer: (cid, { length }) => ({ Key: `${cid}`, Size: length }),
  });
}

function putNode(agent: Deps, call: KuboCall) {
  const { options } = call;
  const input = codecOf(options.text('input-codec') ?? 'dag-json');
  const codec = codecOf(options.text('store-codec') ?? 'dag-cbor');
  const convert = (bytes: Uint8Array): Uint8Array => transcode(bytes, input, codec);
  const answer = (cid: CID): object => ({ Cid: { '/': `${cid}` } });
  return put(agent, call, { codec, version: 1, convert, answer });
}

/** A path follows names in UnixFS folders, and fields in other nodes. */
async function nodeAt(agent: Deps, path: string): Promise<unknown> {
  const { root, names, load } = await startOf(agent, path);
  const open = async (value: unknown): Promise<unknown> => {
    const cid = CID.asCID(value);
    return cid === null ? value : decodeNode(codecOf(cid.code), await load(cid));
  };
  let at: unknown = root;
  for (const name of names) {
    const cid = CID.asCID(at);
    if (cid?.code === dagPbCode) {
      at = await resolvePath(cid, [name], load);
      continue;
    }
    const node = await open(at);
    if (typeof node !== 'object' || node === null || !Object.hasOwn(node, name))
      throw new AgentError('not-found', `${path} does not exist`);
    at = Reflect.get(node, name);
  }
  return open(at);
}

function sendBlock({ reply }: Exchange, bytes: Uint8Array) {
  return reply.headers(byteHeaders).send(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
}

const sha2 = ['sha2-256'];
const blockRules: OptionRules = {
  known: ['cid-codec', 'format', 'pin', 'allow-big-block'],
  // kubo-rpc-client sends `version`. As in kubo, only `format` decides the CID's version.
  fixed: { version: ['1', '0'], mhtype: sha2, mhlen: ['-1', '32'] },
  short: { f: 'format' },
};
const nodeRules: OptionRules = {
  known: ['store-codec', 'input-codec', 'pin', 'allow-big-block'],
  // Clients of kubo before 0.10 send `format` and `input-enc`. These values are today's defaults.
  fixed: { hash: sha2, version: ['1'], format: ['cbor', 'dag-cbor'], 'input-enc': ['json'] },
};

async function blockAt(agent: Deps, call: KuboCall): Promise<{ cid: CID; bytes: Uint8Array }> {
  readersOf(agent)(call).reserve(blockBytesMax / 2);
  const { cid, load } = await targetOf(agent, call.args.join());
  return { cid, bytes: await load(cid) };
}

export const blockCommands = (agent: Deps): RpcCommand[] => [
  {
    name: 'block/put',
    kind: 'upload',
    options: [blockRules],
    run: (call) => putBlock(agent, call),
  },
  { name: 'dag/put', kind: 'upload', options: [nodeRules], run: (call) => putNode(agent, call) },
  {
    name: 'block/get',
    kind: 'read',
    args: one,
    // kubo-rpc-client follows the path of a `dag.get` itself, and sends it along.
    options: [{ known: ['path', 'local-resolve'] }],
    run: async (call) => sendBlock(call, (await blockAt(agent, call)).bytes),
  },
  {
    name: 'block/stat',
    kind: 'read',
    args: one,
    run: async (call) => {
      const { cid, bytes } = await blockAt(agent, call);
      return { Key: `${cid}`, Size: bytes.length };
    },
  },
  {
    name: 'dag/get',
    kind: 'read',
    args: one,
    options: [{ known: ['output-codec'] }],
    run: async (call) => {
      readersOf(agent)(call).reserve(blockBytesMax / 2);
      const codec = codecOf(call.options.text('output-codec') ?? 'dag-json');
      return sendBlock(call, encodeNode(codec, await nodeAt(agent, call.args.join())));
    },
  },
];
