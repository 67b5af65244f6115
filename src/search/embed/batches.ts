/** Sends texts in batches of the size that an endpoint has been seen to take. */
import { AgentError, asAgentError } from '#base/error.ts';

type Embed = (texts: readonly string[]) => Promise<number[][]>;

const textsMax = 256;
/** After this many full batches in a row, a larger one is tried. */
const successesToGrow = 64;

/** A batch that is `too-large` is halved. A single text that still is, is a `bad-request`. */
export function createBatchedEmbed(send: Embed): Embed {
  let size = textsMax;
  let successes = 0;
  return async (texts) => {
    const vectors: number[][] = [];
    while (vectors.length < texts.length) {
      const batch = texts.slice(vectors.length, vectors.length + size);
      try {
        vectors.push(...(await send(batch)));
        if (batch.length < size || ++successes < successesToGrow) continue;
        size = Math.min(textsMax, 2 * size);
      } catch (thrown) {
        const { code, message } = asAgentError(thrown);
        if (code !== 'too-large') throw thrown;
        if (batch.length === 1) throw new AgentError('bad-request', message);
        size = Math.min(size, batch.length >> 1);
      }
      successes = 0;
    }
    return vectors;
  };
}
