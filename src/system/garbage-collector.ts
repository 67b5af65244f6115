/** Runs V8's garbage collector in the calling thread. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

type Kind = 'minor' | 'major';

let collect: ((how: { type: Kind }) => void) | undefined;

export function collectGarbage(type: Kind): void {
  if (collect === undefined) setFlagsFromString('--expose-gc');
  collect ??= runInNewContext('gc') as typeof collect;
  collect?.({ type });
}
