/**
 * Shortens the `prepare` requests of a busy name. Both ends remember the large folder blocks of the
 * last request, and the next one has only their differences. A holder that has forgotten them gets
 * the whole request, so the step machines never see a patch.
 */
import { LRUCache } from 'lru-cache';
import type { PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import {
  type Patched,
  type Prepare,
  type Prepared,
  patchesMax,
} from '#base/wire/files/edit-protocol.ts';
import { applyPatch, patchedBytesMax, patchOf } from '#base/wire/replication/block-patch.ts';

const patchedBytesMin = 2048;
const rememberedBytesMax = 4 * 1024 * 1024;
/** How the text of a dag-pb CID begins. */
const dagPbPrefix = 'bafyb';

type Blocks = Prepare['blocks'];
type Block = Blocks[number];

const isLargeFolder = ({ cid, bytes }: Block): boolean =>
  cid.startsWith(dagPbPrefix) && bytes.length >= patchedBytesMin && bytes.length <= patchedBytesMax;

/** The folders nearest to the root come last, and change most often. */
const foldersOf = (blocks: Blocks): Blocks => blocks.filter(isLargeFolder).slice(-patchesMax);

const createFolderCache = (): LRUCache<string, Blocks> =>
  new LRUCache({
    maxSize: rememberedBytesMax,
    sizeCalculation: (blocks) =>
      blocks.reduce((sum, { bytes }) => sum + bytes.length, patchedBytesMin),
  });

const streamOf = (peer: PeerId, { wantedBy }: Prepare): string =>
  `${peer} ${'name' in wantedBy ? wantedBy.name : ''}`;

/** The previous version of a folder is usually the block that is nearest to it in size. */
function baseOf({ bytes }: Block, bases: Blocks): Block | undefined {
  const distanceOf = (base: Block): number => Math.abs(base.bytes.length - bytes.length);
  return bases.toSorted((a, b) => distanceOf(a) - distanceOf(b))[0];
}

function patched(request: Prepare, bases: Blocks): Patched {
  const patches = foldersOf(request.blocks).flatMap((block) => {
    const base = baseOf(block, bases);
    const patch = base && patchOf(base.bytes, block.bytes);
    return patch ? { cid: block.cid, base: base.cid, patch } : [];
  });
  if (patches.length === 0) return request;
  const blocks = request.blocks.filter(({ cid }) => !patches.some((one) => one.cid === cid));
  return { ...request, blocks, patches };
}

type Send = (request: Patched) => Promise<Prepared>;

export function createPatchSender(): (
  to: PeerId,
  request: Prepare,
  send: Send,
) => Promise<CopyStatus> {
  const sent = createFolderCache();
  return async (to, request, send) => {
    const stream = streamOf(to, request);
    const short = patched(request, sent.get(stream) ?? []);
    sent.delete(stream);
    let answer = await send(short);
    if (short.patches && answer.copy === null) answer = await send(request);
    sent.set(stream, foldersOf(request.blocks));
    if (answer.copy !== null) return answer.copy;
    throw new AgentError('unavailable', 'a holder has answered without its copy');
  };
}

export function createPatchReceiver(
  prepare: (request: Prepare) => Promise<CopyStatus>,
): (from: PeerId, request: Patched) => Promise<Prepared> {
  const received = createFolderCache();
  return async (from, { patches = [], ...request }) => {
    const stream = streamOf(from, request);
    const blocks = [...request.blocks];
    for (const { cid, base, patch } of patches) {
      const known = received.get(stream)?.find((block) => block.cid === base);
      if (known === undefined) return { copy: null };
      blocks.push({ cid, bytes: applyPatch(known.bytes, patch) });
    }
    received.set(stream, foldersOf(blocks));
    return { copy: await prepare({ ...request, blocks }), takesPatches: true };
  };
}
