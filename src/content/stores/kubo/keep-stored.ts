/**
 * Pins a DAG whose blocks were put into kubo. If a garbage collection has taken one since, kubo
 * searches the network for it without end, even when it is asked to stay offline. A pin that makes
 * no progress is therefore checked for missing blocks. If none is, it only waits for kubo's lock.
 */
import type { CID } from 'multiformats/cid';
import type { Ms } from '../../../base/brand.ts';
import { pause } from '../../../system/deadline.ts';
import type { BlockKey } from '../../formats/cid-text.ts';
import type { KuboApi } from './kubo-api.ts';
import { cidOfKey, collectedError } from './kubo-blocks.ts';
import type { PinKeeper } from './pin-keeper.ts';

/** kubo reports its progress twice a second. */
const checkEveryMs: Ms = 1000;
const askedMax = 16;

export async function keepStored(
  { kubo, keeper }: { readonly kubo: KuboApi; readonly keeper: PinKeeper },
  { root, keys }: { readonly root: CID; readonly keys: readonly BlockKey[] },
): Promise<void> {
  const ended = new AbortController();
  const { signal } = ended;
  let steps = 0;

  async function assertStored(key: BlockKey): Promise<void> {
    if ((await kubo.blockSize(cidOfKey(key))) === null) throw collectedError(`block ${key}`);
  }

  async function watch(): Promise<void> {
    for (let waitMs = checkEveryMs; !signal.aborted; ) {
      const before = steps;
      await pause(waitMs, signal);
      if (steps !== before) continue;
      for (let at = 0; at < keys.length && steps === before && !signal.aborted; at += askedMax)
        await Promise.all(keys.slice(at, at + askedMax).map(assertStored));
      waitMs *= 2;
    }
  }

  const onProgress = (): void => {
    steps += 1;
  };
  await Promise.race([keeper.keep(root, { signal, onProgress }), watch()]).finally(() =>
    ended.abort(),
  );
}
