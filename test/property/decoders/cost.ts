/**
 * What decoding may cost: processor time of this thread and allocated memory, each with a free part
 * and a part for each byte of the input. Time is counted in runs of a reference that is measured on
 * the same thread, so the speed of the machine does not matter.
 */
import { setImmediate as turn } from 'node:timers/promises';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

interface Cost {
  readonly cpuMs: number;
  readonly bytes: number;
}

/** For an input of so many bytes. */
const limitFor = (length: number): { references: number; bytes: number } => ({
  references: 6 + length / 3000,
  bytes: 8 * 1024 * 1024 + length * 2048,
});
/** Now and then an input pays for the garbage or the compiled code of others. */
const triesMax = 5;

// Otherwise only a process that was started with this flag may collect its garbage when it wants.
setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

function allocated(): number {
  const { used_heap_size: heap, external_memory: external } = getHeapStatistics();
  return heap + external;
}

/** Bytes that somebody still holds. What a turn of the event loop used is let go after it. */
export async function heldBytes(): Promise<number> {
  for (let turns = 0; turns < 3; turns++) {
    await turn();
    collectGarbage();
  }
  return allocated();
}

async function costOf(work: () => unknown): Promise<Cost> {
  const [bytes, cpu] = [allocated(), process.threadCpuUsage()];
  await work();
  const { user, system } = process.threadCpuUsage(cpu);
  return { cpuMs: (user + system) / 1000, bytes: allocated() - bytes };
}

const referenceText = JSON.stringify(
  Array.from({ length: 1000 }, (_, i) => ({ name: `item ${i}`, sizes: [i, i * i] })),
);

/** Decodes and encodes 750 kB of JSON. It is long enough for a coarse clock. */
export function runReference(): void {
  for (let i = 0; i < 20; i++) JSON.stringify(JSON.parse(referenceText));
}

/** The time of the last reference. Most inputs cost far less, and need no new measurement. */
let referenceMs = 0;

/** What is too much about the cost of `work` on an input of so many bytes; null: nothing. */
export async function excessOf(work: () => unknown, length: number): Promise<string | null> {
  const limit = limitFor(length);
  for (let tries = 1; ; tries++) {
    const { cpuMs, bytes } = await costOf(work);
    if (bytes > limit.bytes) return `${length} bytes took ${bytes} bytes of memory`;
    if (cpuMs > referenceMs) referenceMs = (await costOf(runReference)).cpuMs;
    if (cpuMs <= limit.references * referenceMs) return null;
    if (tries === triesMax)
      return `${length} bytes took as long as ${(cpuMs / referenceMs).toFixed(1)} references`;
  }
}
