/**
 * Keeps a fast stream's garbage small. Buffers lie outside V8's heap, so each thread lets 64 MB and
 * more of dead ones pile up before it collects. A minor collection frees them in about 1 ms.
 */
import { collectHeap } from './garbage-collector.ts';

const sweepBytes = 8 * 1024 * 1024;

/** Counts all streams of the thread, because many short ones leave garbage too. */
let bytes = 0;

/** Counts buffers that are dead now, and collects this thread's young garbage every few MB. */
export function sweepAfter(deadBytes: number): void {
  bytes += deadBytes;
  if (bytes < sweepBytes) return;
  bytes = 0;
  collectHeap('minor');
}

/** Passes the chunks on, and counts each as dead once the next is asked for. */
export async function* swept(
  source: AsyncIterable<Uint8Array>,
  isReused?: (chunk: Uint8Array) => boolean,
): AsyncGenerator<Uint8Array> {
  for await (const chunk of source) {
    // The consumer may hand the buffer to another thread, which empties it here.
    if (!isReused?.(chunk)) bytes += chunk.length;
    yield chunk;
    sweepAfter(0);
  }
}
