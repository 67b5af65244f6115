/**
 * Tunes V8's heaps while the process runs. Node warns that flags set after the start may crash it,
 * so `BELLWETHER_HEAP_TUNING=off` turns this off.
 */
import { setFlagsFromString } from 'node:v8';

const isTuned = (): boolean =>
  !['off', 'false', '0'].includes(process.env.BELLWETHER_HEAP_TUNING ?? '');

export function setHeapFlag(flag: string): void {
  if (isTuned()) setFlagsFromString(flag);
}

/** Call it before any thread starts. */
export function setFirstHeapFlags(): void {
  // Keeps module loading from growing each thread's young generation, which saves 20 MB. A running
  // agent lets it grow again.
  if (isTuned()) setFlagsFromString('--semi-space-growth-factor=1');
  // Threads free large buffers by collecting garbage themselves, and can't ask for this later.
  else setFlagsFromString('--expose-gc');
}

/**
 * A write passes through thousands of functions, each a few times. V8's top compiler took a tenth
 * of a busy agent's CPU time for them, and they ran no faster. Hot loops still reach it.
 */
export function optimizeOnlyHotCode(): void {
  setHeapFlag('--invocation-count-for-turbofan=30000');
}
