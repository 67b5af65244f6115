/**
 * Starts the content thread with tuned heap settings. The thread has few objects but many block
 * buffers outside the heap. By default V8 runs a full collection for every 64 MB of such buffers,
 * which takes a third of the CPU time of replication.
 */
import { setFlagsFromString } from 'node:v8';
import { Worker } from 'node:worker_threads';
import { workerFile } from '../../base/worker-file.ts';
import type { EmbeddedOptions } from '../stores/options.ts';

/** Heap and buffers may grow to about this many MB before the first full collection. */
const heapMbFirst = 64;

export function spawnContentWorker(options: EmbeddedOptions): Worker {
  // V8 reads these flags when it creates a heap, so they do not affect the main thread's.
  setFlagsFromString('--external-memory-accounted-in-global-limit');
  setFlagsFromString(`--initial-heap-size=${heapMbFirst}`);
  const worker = new Worker(workerFile('content-worker', import.meta.url), {
    workerData: options,
    name: 'content',
    execArgv: [],
    // A small nursery: blocks are large and outside the heap, and it saves 35 MB when idle.
    resourceLimits: { maxYoungGenerationSizeMb: 4 },
  });
  // The catalog's reader threads start later, and each would keep as much garbage.
  worker.once('online', () => setFlagsFromString('--initial-heap-size=0'));
  return worker;
}
