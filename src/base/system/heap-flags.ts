/**
 * Tunes V8's heaps while the process runs. Node warns that flags set after the start may crash it,
 * so `BELLWETHER_HEAP_TUNING=off` turns this off.
 *
 * While a flag differs from its default, V8 rejects all cached code, also that of Node's own
 * modules. So an agent sets its flags only once its threads run (agent-heaps.ts).
 */
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';

const isTuned = (): boolean =>
  !['off', 'false', '0'].includes(process.env.BELLWETHER_HEAP_TUNING ?? '');

export function setHeapFlag(flag: string): void {
  if (isTuned()) setFlagsFromString(flag);
}

/**
 * The flags for an agent's command line. They bound the main thread's young generation while its
 * modules load. V8 ignores the sizes of heaps when it checks cached code.
 */
export const agentNodeFlags = (): string[] => (isTuned() ? ['--max-semi-space-size=16'] : []);

/** Call it before any thread starts. */
export function setFirstHeapFlags(runsAgent: boolean): void {
  // Threads free large buffers by collecting garbage themselves, and can't ask for this later.
  if (!isTuned()) setFlagsFromString('--expose-gc');
  // The bound of `agentNodeFlags` would override those of the other threads.
  else if (runsAgent) setFlagsFromString('--max-semi-space-size=0');
  // Keeps module loading from growing the young generation, which saves 20 MB.
  else setFlagsFromString('--semi-space-growth-factor=1');
}

/** Lets the next thread's heap and buffers grow to 64 MB before its first full collection. */
export function beginLargeFirstHeap(): void {
  setHeapFlag('--initial-heap-size=64');
}

/** That thread calls it first of all, so that V8 accepts cached code again. */
export function endLargeFirstHeap(): void {
  setHeapFlag('--initial-heap-size=0');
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
