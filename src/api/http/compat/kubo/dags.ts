/** The commands of kubo's RPC that follow paths and links: `resolve`, `refs` and their kin. */
import type { CID } from 'multiformats/cid';
import type { BlockLoader } from '#content/ipld/car-file.ts';
import { type Edge, edgesBelow, noteSeen, type Seen, seenKey } from '#content/ipld/dag-edges.ts';
import { type PathWalk, walkPath } from '#content/ipld/resolve-path.ts';
import { carStream } from '#content/ipld/scoped-car.ts';
import type { Agent } from '../../agent.ts';
import { readersOf } from '../../server/readers.ts';
import { malformed, off } from '../options.ts';
import { sendLines, sendPieces } from '../streams.ts';
import { type KuboCall, one, type RpcCommand, some } from './command.ts';
import { startOf, targetOf } from './paths.ts';
import { byteHeaders } from './reads.ts';

type Deps = Pick<Agent, 'reads' | 'pinset'>;

const formatCharactersMax = 1024;

/** Admits a walk to the budget of all downloads. The signal aborts when the client leaves. */
export function admitWalk(agent: object, call: KuboCall): AbortSignal {
  const reader = readersOf(agent)(call);
  reader.reservePipe();
  return reader.signal;
}

async function walked(
  agent: Deps,
  call: KuboCall,
): Promise<PathWalk & { root: CID; rest: string }> {
  readersOf(agent)(call);
  const { root, names, load } = await startOf(agent, call.args.join());
  const walk = await walkPath(root, names, load);
  return { ...walk, root, rest: walk.remainder.map((name) => `/${name}`).join('') };
}

async function* refs(agent: Deps, call: KuboCall): AsyncGenerator<object> {
  const { options, args } = call;
  const signal = admitWalk(agent, call);
  const asked = options.text('format') ?? '<dst>';
  if (asked.length > formatCharactersMax)
    throw malformed(`the option format takes at most ${formatCharactersMax} characters`);
  if (options.flag('edges') && asked !== '<dst>')
    throw malformed('using format argument with edges is not allowed');
  const format = options.flag('edges') ? '<src> -> <dst>' : asked;
  const textOf = ({ from, to, name }: Edge): string =>
    format
      .replaceAll('<src>', `${from}`)
      .replaceAll('<dst>', `${to}`)
      .replaceAll('<linkname>', () => name);
  const depth = options.flag('recursive') ? (options.integer('max-depth') ?? -1) : 1;
  const seen: Seen | undefined = options.flag('unique') ? new Map() : undefined;
  for (const path of args) {
    const { cid, load } = await targetOf(agent, path);
    const walk = { load, signal, seen, depthMax: depth < 0 ? undefined : depth };
    for await (const edge of edgesBelow(cid, walk)) yield { Ref: textOf(edge), Err: '' };
  }
}

/** The walk loads a block right after it was measured. */
function keepingLast(load: BlockLoader): BlockLoader {
  let last: { cid: CID; block: Promise<Uint8Array> } | undefined;
  return (cid) => {
    if (last?.cid !== cid) last = { cid, block: load(cid) };
    return last.block;
  };
}

/** Only the summary is sent, without the states on the way to it. */
async function stat(agent: Deps, call: KuboCall): Promise<object> {
  const signal = admitWalk(agent, call);
  const all: Seen = new Map();
  const DagStats: { Cid: string; Size: number; NumBlocks: number }[] = [];
  let TotalSize = 0;
  for (const path of call.args) {
    const target = await targetOf(agent, path);
    const load = keepingLast(target.load);
    const own = { Cid: `${target.cid}`, Size: 0, NumBlocks: 0 };
    async function count(cid: CID): Promise<void> {
      const { length } = await load(cid);
      own.Size += length;
      own.NumBlocks += 1;
      if (!all.has(seenKey(cid))) TotalSize += length;
      noteSeen(all, cid, 0);
    }
    await count(target.cid);
    for await (const { to } of edgesBelow(target.cid, { load, signal, seen: new Map() }))
      await count(to);
    DagStats.push(own);
  }
  const sum = DagStats.reduce((bytes, { Size }) => bytes + Size, 0);
  const shared = sum > TotalSize && { SharedSize: sum - TotalSize };
  const Ratio = TotalSize === 0 ? 1 : sum / TotalSize;
  return { UniqueBlocks: all.size, TotalSize, ...shared, Ratio, DagStats };
}

async function exportDag(agent: Deps, call: KuboCall) {
  const reader = readersOf(agent)(call);
  reader.reservePipe();
  const { cid, load } = await targetOf(agent, call.args.join());
  const scope = { scope: 'all', bytes: null, hasDuplicates: false } as const;
  const car = carStream(load, { target: cid, proof: [] }, scope, reader.share);
  return sendPieces(call.reply, car, byteHeaders);
}

export const dagCommands = (agent: Deps): RpcCommand[] => [
  {
    name: 'resolve',
    kind: 'read',
    args: one,
    options: [
      {
        // Only this cluster's names are resolved, and none points to another.
        known: ['recursive', 'dht-record-count', 'dht-timeout'],
        short: { r: 'recursive', dhtrc: 'dht-record-count', dhtt: 'dht-timeout' },
      },
    ],
    run: async (call) => {
      const { root, target, rest } = await walked(agent, call);
      return { Path: `/ipfs/${root.version === 1 ? target.toV1() : target}${rest}` };
    },
  },
  {
    name: 'dag/resolve',
    kind: 'read',
    args: one,
    // kubo-rpc-client puts the path into the argument, and sends it along.
    options: [{ known: ['path'] }],
    run: async (call) => {
      const { target, rest } = await walked(agent, call);
      return { Cid: { '/': `${target}` }, RemPath: rest };
    },
  },
  {
    name: 'refs',
    kind: 'read',
    args: some,
    options: [
      {
        known: ['format', 'edges', 'unique', 'recursive', 'max-depth'],
        short: { e: 'edges', u: 'unique', r: 'recursive' },
      },
    ],
    run: (call) => sendLines(call.reply, refs(agent, call)),
  },
  {
    name: 'dag/stat',
    kind: 'read',
    args: some,
    options: [{ known: ['progress'], short: { p: 'progress' } }],
    run: async (call) => sendLines(call.reply, [await stat(agent, call)]),
  },
  {
    name: 'dag/export',
    kind: 'read',
    args: one,
    options: [{ known: ['progress'], fixed: { 'local-only': off }, short: { p: 'progress' } }],
    run: (call) => exportDag(agent, call),
  },
];
