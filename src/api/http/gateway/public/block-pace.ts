/** Keeps the downloads of visitors from delaying the heartbeats. */
import { createReadGate } from '../../server/read-gate.ts';

const smallBytesMax = 64 * 1024;

const smallPerTurn = 16;

const largePerTurn = 2;

/** Resolves with the block at its turn. Throws `overloaded`. */
export type BlockPace = (block: Uint8Array) => Promise<Uint8Array>;

/**
 * Hands few blocks to the responses of all visitors in each turn of the event loop. A limit for
 * each response would not do: the turn would grow with their number, and delay the heartbeats.
 * Small blocks have a queue of their own, so a page does not wait behind downloads.
 */
export function createBlockPace(): BlockPace {
  const small = createReadGate(smallPerTurn);
  const large = createReadGate(largePerTurn);
  return (block) =>
    new Promise((resolve, reject) => {
      const gate = block.length <= smallBytesMax ? small : large;
      gate((refusal) => (refusal ? reject(refusal) : resolve(block)));
    });
}
