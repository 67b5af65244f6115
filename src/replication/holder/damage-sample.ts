/**
 * Reads a random sample of a node's copies after it has found one bad block. The sample tells a
 * single fault from a failing disk: the store reports any further damage as an event.
 */
import type { CopyStatus } from '../../wire/node-message.ts';
import { attempt, type Procedure } from '../machine/runtime.ts';
import type { HolderContext } from './api.ts';

/** Reads a small copy whole, and random blocks of a large one. */
function* readSome({ runtime, prng, limits }: HolderContext, copy: CopyStatus): Procedure {
  const { cid, blocks } = copy;
  if (blocks <= limits.sampledBlocks) {
    yield* attempt(runtime.call('store.verify', { cid }));
    return;
  }
  for (let read = 0; read < limits.sampledBlocks; read++) {
    const challenge = { cid, blockIndex: prng.int(blocks), nonce: 'sample' };
    if (!(yield* attempt(runtime.call('store.prove', challenge))).ok) return;
  }
}

export function* sampleCopies(context: HolderContext): Procedure {
  const { runtime, query, prng, limits, self: peer } = context;
  const { count } = yield* query('allocations.count', { peer });
  // CIDs are hashes, so neighbours in their order are spread over the whole disk.
  const skip = prng.int(Math.max(0, count - limits.sampledCopies) + 1) - 1;
  const before = skip < 0 ? null : yield* query('allocations.pick', { peer, after: '', skip });
  const range = { after: before?.cid ?? null, limit: limits.sampledCopies };
  for (const copy of yield* runtime.call('store.pins', range))
    if (copy.state === 'pinned') yield* readSome(context, copy);
}
