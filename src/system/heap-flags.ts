/**
 * Tunes V8's heaps while the process runs. Node warns that flags set after the start may crash it,
 * so `BELLWETHER_HEAP_TUNING=off` turns this off.
 */
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';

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

const bufferRoomBytes = 64 * 1024 * 1024;

/**
 * For a command that streams. V8 counts new buffers against the growth that it allows the heap, so
 * a small heap would get a full collection for every few MB, at half of the command's CPU time.
 */
export function leaveRoomForBuffers(): void {
  const adjust = (): void => {
    const old = getHeapSpaceStatistics().find((space) => space.space_name === 'old_space');
    const percent = Math.round((100 * bufferRoomBytes) / (old?.space_used_size ?? Infinity));
    setHeapFlag(`--heap-growing-percent=${Math.max(50, percent)}`);
  };
  adjust();
  setInterval(adjust, 1000).unref();
}
