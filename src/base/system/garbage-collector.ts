/** Runs V8's garbage collector in the calling thread. */

import { runInNewContext } from 'node:vm';
import { setHeapFlag } from './heap-flags.ts';

type Kind = 'minor' | 'major';

let collect: ((how: { type: Kind }) => void) | undefined;

export function collectHeap(type: Kind): void {
  if (collect === undefined) setHeapFlag('--expose-gc');
  collect ??= runInNewContext('globalThis.gc') as typeof collect;
  collect?.({ type });
}
