/**
 * What others get of this node's blocks. Bitswap's server side reads all blocks that a message asks
 * for, up to a thousand, before it sends the first one. So it is given their names instead, and the
 * blocks are read a slice at a time, the next one while the last is on its way: whoever wants many
 * and takes them slowly, or not at all, holds a few of them in this node's memory.
 */
import type { BitswapComponents } from '@helia/bitswap';
import type { Libp2p, PeerId } from '@libp2p/interface';
import { CID } from 'multiformats/cid';
import { AgentError } from '../../base/error.ts';
import { createSemaphore, type Semaphore } from '../../system/semaphore.ts';
import { blockKey } from '../cid-text.ts';
import { sendBlocks, type WireBlock } from './block-sender.ts';
import type { BlockStore } from './block-store.ts';

/** Small blocks go out together: each by itself would be answered by a message of its own. */
const sliceBytes = 1024 * 1024;
/** Slices of one message, and of one asker, that are read and not taken by its connection yet. */
const messageSlicesMax = 2;
const askerSlicesMax = 8;
/** Blocks that one asker waits for; ours want far fewer of a provider at once. */
const owedMax = 4096;

interface Asker {
  readonly lanes: Semaphore;
  owed: number;
}

export interface BlockServer {
  /** The store as bitswap sees it: the CID of a block in the place of its bytes. */
  readonly names: BitswapComponents['blockstore'];
  /** Sends the blocks of these names; answers which of them can't be read. */
  send(peer: PeerId, named: readonly WireBlock[]): Promise<CID[]>;
}

export function createBlockServer(deps: {
  readonly libp2p: Pick<Libp2p, 'dialProtocol'>;
  readonly store: Pick<BlockStore, 'bytesOf' | 'get'>;
}): BlockServer {
  const { libp2p, store } = deps;
  const askers = new Map<string, Asker>();

  const names = {
    async *get(cid: CID): AsyncGenerator<Uint8Array> {
      if (store.bytesOf(blockKey(cid)) === null)
        throw Object.assign(new Error(`block ${cid} is not here`), { name: 'NotFoundError' });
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
        // Collected since, or its file is gone: the asker turns to somebody else.
        const data = await store.get(blockKey(cid)).catch(() => null);
        if (data === null) missing.push(cid);
        else blocks.push({ prefix, data });
      }
      return blocks;
    }

    await sendBlocks(libp2p, peer, async (send) => {
      const slices = slicesOf(named);
      const sendSlices = async (): Promise<void> => {
        for (const slice of slices)
          await lanes.run(async () => {
            for (const block of await read(slice)) await send(block);
          });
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
