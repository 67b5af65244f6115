/**
 * Sends blocks in bitswap messages without copying them. The protobuf framing is encoded here, and
 * the block goes into the stream as it was read. The library's encoder copies each block three
 * times, and collecting that garbage takes half of the thread's time. Each message carries one
 * block, so no message has to be split.
 */
import type { Libp2p, PeerId, Stream } from '@libp2p/interface';
import { encodeVarint } from '../../formats/car-file.ts';

export const bitswapProtocol = '/ipfs/bitswap/1.2.0';
const dialMsMax = 60_000;
/** Blocks up to this size are copied into one write, which costs less than a write for each. */
const smallBytesMax = 16 * 1024;
/** A send fails if the connection accepts no bytes for this long. */
const stalledMsMax = 60_000;

export interface WireBlock {
  /** CID version, codec, hash code and length as varints. */
  readonly prefix: Uint8Array;
  readonly data: Uint8Array;
}

/**
 * What precedes a block's bytes in a length-delimited message `{ payload: [{ prefix, data }] }`
 * (field 3 with fields 1 and 2); the block's bytes end the message.
 */
export function encodeHead({ prefix, data }: WireBlock): Uint8Array {
  const inner = [
    0x0a,
    ...encodeVarint(prefix.length),
    ...prefix,
    0x12,
    ...encodeVarint(data.length),
  ];
  const outer = [0x1a, ...encodeVarint(inner.length + data.length)];
  const total = outer.length + inner.length + data.length;
  return Uint8Array.from([...encodeVarint(total), ...outer, ...inner]);
}

/**
 * Waits until the write buffer is empty, however slowly it drains. A stream's own `onDrain` waits
 * only the first time.
 */
async function allTaken(stream: Stream): Promise<void> {
  if (stream.writeBufferLength === 0) return;
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const timer = setTimeout(
    () => reject(new Error(`the connection took nothing for ${stalledMsMax} ms`)),
    stalledMsMax,
  );
  const onIdle = (): void => resolve();
  const onDrain = (): void => void timer.refresh();
  const onClose = (): void => reject(new Error('the stream was closed'));
  stream.addEventListener('idle', onIdle);
  stream.addEventListener('drain', onDrain);
  stream.addEventListener('close', onClose);
  try {
    await promise;
  } finally {
    clearTimeout(timer);
    stream.removeEventListener('idle', onIdle);
    stream.removeEventListener('drain', onDrain);
    stream.removeEventListener('close', onClose);
  }
}

/**
 * Opens a stream and passes `work` a function that sends blocks and waits for them to drain.
 * Rejects if the connection breaks or stalls.
 */
export async function sendBlocks(
  libp2p: Pick<Libp2p, 'dialProtocol'>,
  peer: PeerId,
  work: (send: (blocks: readonly WireBlock[]) => Promise<void>) => Promise<void>,
): Promise<void> {
  const signal = AbortSignal.timeout(dialMsMax);
  const stream = await libp2p.dialProtocol(peer, bitswapProtocol, { signal });
  try {
    await stream.closeRead({ signal });
    await work(async (blocks) => {
      const small = blocks.filter(({ data }) => data.length <= smallBytesMax);
      const joined = new Set(small.length > 1 ? small : []);
      if (joined.size > 0)
        stream.send(Buffer.concat(small.flatMap((one) => [encodeHead(one), one.data])));
      for (const block of blocks) {
        if (joined.has(block)) continue;
        await allTaken(stream);
        stream.send(encodeHead(block));
        stream.send(block.data);
      }
      await allTaken(stream);
    });
    await stream.close({ signal: AbortSignal.timeout(stalledMsMax) });
  } catch (thrown) {
    stream.abort(thrown instanceof Error ? thrown : new Error(String(thrown)));
    throw thrown;
  }
}
