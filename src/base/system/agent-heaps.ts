/** Tunes the heaps of a running agent. */
import type { Ms } from '../brand.ts';
import { setHeapFlag } from './heap-flags.ts';
import { saveMemoryWhenIdle } from './memory-saver.ts';
import { limitYoungGeneration } from './young-generation.ts';

/** By then the threads have loaded their code. A changed flag would make them compile it anew. */
const delayMs: Ms = 5000;

export function tuneHeapsAfterStart(): void {
  setTimeout(() => {
    // The content thread has few objects but many block buffers. By default V8 runs a full
    // collection for every 64 MB of those, which takes a third of the CPU time of replication.
    setHeapFlag('--external-memory-accounted-in-global-limit');
    limitYoungGeneration();
    saveMemoryWhenIdle();
  }, delayMs).unref();
}
