/**
 * Serves this node's blocks with bounded memory. Bitswap's server reads every block that a message
 * asks for, up to a thousand, before it sends the first. It is therefore given CIDs in place of
 * block data. The real blocks are read one slice at a time while the previous slice is being sent,
 * so a slow or stalled peer holds only a few of them in memory.
 */
import type { BitswapComponents } from '@helia/bitswap';
import type { Libp2p, PeerId } from '@libp2p/interface';
import { CID } from 'multiformats/cid';
import { AgentError } from '../../../base/error.ts';
import { createSemaphore, type Semaphore } from '../../../system/semaphore.ts';
import { blockKey } from '../../formats/cid-text.ts';
import type { BlockStore } from '../../stores/block-store.ts';
import { sendBlocks, type WireBlock } from './block-sender.ts';

/** Small blocks are sent together, or the peer would answer each with a separate message. */
const sliceBytes = 1024 * 1024;
/** Limits on slices that are read but not yet sent, per message and per peer. */
const messageSlicesMax = 2;
const askerSlicesMax = 8;
/** Limit on the blocks that one peer waits for. Our own nodes request far fewer at once. */
const owedMax = 4096;

interface Asker {
  readonly lanes: Semaphore;
  owed: number;
}

export interface BlockServer {
  /** The store as bitswap sees it: it returns a block's CID instead of its bytes. */
  readonly names: BitswapComponents['blockstore'];
  /** Sends the named blocks and returns the CIDs of those that cannot be read. */
  send(peer: PeerId, named: readonly WireBlock[]): Promise<CID[]>;
}

export function createBlockServer(deps: {
  readonly libp2p: Pick<Libp2p, 'dialProtocol'>;
  readonly store: Pick<BlockStore, 'bytesOf' | 'get'>;
}): BlockServer {
  const { libp2p, store } = deps;
  const askers = new Map<string, Asker>();

  const names = {
    has: (cid: CID): boolean => store.bytesOf(blockKey(cid)) !== null,
    async *get(cid: CID): AsyncGenerator<Uint8Array> {
      yield cid.bytes;
    },
  };

  function* slicesOf(named: readonly WireBlock[]): Generator<readonly WireBlock[]> {
    let slice: WireBlock[] = [];
    let bytes = 0;
    for (const one of named) {
      slice.push(one);
      bytes += store.bytesOf(blockKey(CID.decode(one.data))) ?? 0;
      if (bytes < sliceBytes) continue;
      yield slice;
      slice = [];
      bytes = 0;
    }
    if (slice.length > 0) yield slice;
  }

  async function sendAll(
    peer: PeerId,
    named: readonly WireBlock[],
    lanes: Semaphore,
  ): Promise<CID[]> {
    const missing: CID[] = [];

    async function read(slice: readonly WireBlock[]): Promise<WireBlock[]> {
      const blocks: WireBlock[] = [];
      for (const { prefix, data: name } of slice) {
        const cid = CID.decode(name);
        // The block was collected or its file is gone. The peer will try another provider.
        const data = await store.get(blockKey(cid)).catch(() => null);
        if (data === null) missing.push(cid);
        else blocks.push({ prefix, data });
      }
      return blocks;
    }

    await sendBlocks(libp2p, peer, async (send) => {
      const slices = slicesOf(named);
      const sendSlices = async (): Promise<void> => {
        for (const slice of slices) await lanes.run(async () => send(await read(slice)));
      };
      await Promise.all(Array.from({ length: messageSlicesMax }, sendSlices));
    });
    return missing;
  }

  async function send(peer: PeerId, named: readonly WireBlock[]): Promise<CID[]> {
    const id = peer.toString();
    const asker = askers.get(id) ?? { lanes: createSemaphore(askerSlicesMax), owed: 0 };
    if (asker.owed + named.length > owedMax)
      throw new AgentError('overloaded', `${id} waits for ${asker.owed} blocks, max ${owedMax}`);
    askers.set(id, asker);
    asker.owed += named.length;
    try {
      return await sendAll(peer, named, asker.lanes);
    } finally {
      asker.owed -= named.length;
      if (asker.owed === 0) askers.delete(id);
    }
  }

  return { names: names as unknown as BitswapComponents['blockstore'], send };
}
