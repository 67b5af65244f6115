/**
 * Writes frames to one libp2p stream in order. Frames queued in one event-loop tick leave as one
 * write, from a microtask. They wait for backpressure, and with a pacer they leave in pieces as its
 * window allows. The queue is bounded in bytes and refuses what does not fit.
 */
import type { Stream } from '@libp2p/interface';
import { encodeFrames } from '#base/wire/encoding/frame.ts';
import type { Pacer } from './pacer.ts';

/** The most bytes of small frames that are joined into one buffer. */
const batchBytesMax = 1024 * 1024;

export interface StreamWriter {
  /** False when the queue is full or the writer is closed; the frame is then dropped. */
  write(frame: Uint8Array): boolean;
  /** Gives the writer its stream; what was queued leaves now. */
  attach(stream: Stream): void;
  /** Later writes wait for this pacer's window. */
  paceBy(pacer: Pacer): void;
  /** Forgets the stream and the unwritten frames, and returns their number. */
  detach(): number;
  readonly attached: boolean;
}

/** Encoded frames, of which `rest` is not written yet. */
interface Batch {
  readonly frames: number;
  readonly bytes: number;
  rest: Uint8Array;
}

export function createStreamWriter(options: { bytesQueuedMax: number }): StreamWriter {
  let stream: Stream | null = null;
  let pacer: Pacer | undefined;
  let queue: Uint8Array[] = [];
  let batch: Batch | null = null;
  let bytesQueued = 0;
  let scheduled = false;

  function nextBatch(): Batch {
    let bytes = 0;
    let frames = 0;
    for (const frame of queue) {
      if (frames > 0 && bytes + frame.length > batchBytesMax) break;
      bytes += frame.length;
      frames += 1;
    }
    return { frames, bytes, rest: encodeFrames(queue.splice(0, frames)) };
  }

  /** Returns false if the pacer has no room. */
  function writePiece(to: Stream): boolean {
    const room = pacer?.room(schedule) ?? Number.POSITIVE_INFINITY;
    if (room === 0) return false;
    const current = batch ?? nextBatch();
    const piece = current.rest.subarray(0, Math.min(room, current.rest.length));
    current.rest = current.rest.subarray(piece.length);
    batch = current.rest.length > 0 ? current : null;
    if (batch === null) bytesQueued -= current.bytes;
    to.send(piece);
    pacer?.wrote(piece.length);
    return true;
  }

  function flush(): void {
    scheduled = false;
    try {
      while (stream !== null && !stream.writableNeedsDrain && (batch !== null || queue.length > 0))
        if (!writePiece(stream)) return;
    } catch (error) {
      // The stream broke between its last event and this write; its close event, which the
      // owner listens to, opens a new one and counts what was lost.
      stream?.abort(error instanceof Error ? error : new Error(String(error)));
    }
  }

  function schedule(): void {
    if (scheduled || stream === null) return;
    scheduled = true;
    queueMicrotask(flush);
  }

  return {
    write(frame) {
      if (bytesQueued + frame.length > options.bytesQueuedMax) return false;
      queue.push(frame);
      bytesQueued += frame.length;
      schedule();
      return true;
    },
    paceBy(given) {
      pacer = given;
    },
    attach(opened) {
      stream = opened;
      opened.addEventListener('drain', () => {
        if (stream === opened) schedule();
      });
      schedule();
    },
    detach() {
      const dropped = queue.length + (batch?.frames ?? 0);
      stream = null;
      queue = [];
      batch = null;
      bytesQueued = 0;
      return dropped;
    },
    get attached() {
      return stream !== null;
    },
  };
}
