/**
 * Writes frames to a TLS socket, one slice at a time. The frames of one callback share their TLS
 * records and system calls. Node would copy a larger write twice into newly mapped memory, and the
 * page faults cost more than the encryption.
 */
import type { TLSSocket } from 'node:tls';
import type { Throttle } from '../send-limit.ts';
import { encodeFrame } from './frames.ts';

/** Below the size from which the allocator maps memory (cli/main.ts). */
const sliceBytesMax = 112 * 1024;
/** A peer that keeps asking and does not read is dropped at this backlog. */
const backlogBytesMax = 128 * 1024 * 1024;

/** Under the send limit, no further block is queued behind this much. */
export const limitedBacklogBytes = 64 * 1024;

export interface FrameWriter {
  write(type: number, parts: readonly Uint8Array[]): void;
  /** The bytes that wait to be sent. Infinity once the socket is closed. */
  backlog(): number;
  /** Whether the send limit applies. Frames then queue for long, so the backlog should be small. */
  isLimited(): boolean;
}

/** `onSent` is called whenever the backlog has shrunk. */
export function createFrameWriter(
  socket: TLSSocket,
  throttle: Throttle,
  onSent: () => void,
): FrameWriter {
  const isLimited = (): boolean => throttle.sliceBytes() < Infinity;
  /** Reversed, so that the next part is the last. `queued` follows it in order. */
  let sending: Uint8Array[] = [];
  let queued: Uint8Array[] = [];
  let backlog = 0;

  function nextPart(bytesMax: number): Uint8Array | null {
    if (sending.length === 0) {
      sending = queued.reverse();
      queued = [];
    }
    const part = sending.pop() ?? null;
    if (part === null || part.length <= bytesMax) return part;
    sending.push(part.subarray(bytesMax));
    return part.subarray(0, bytesMax);
  }

  function sendSlice(): void {
    const parts: Uint8Array[] = [];
    const sliceBytes = Math.min(sliceBytesMax, throttle.sliceBytes());
    let bytes = 0;
    while (bytes < sliceBytes) {
      const part = nextPart(sliceBytes - bytes);
      if (part === null) break;
      parts.push(part);
      bytes += part.length;
    }
    const [first] = parts;
    const slice = first?.length === bytes ? first : Buffer.concat(parts, bytes);
    if (isLimited()) void throttle.turn(bytes).then(() => send(slice));
    else send(slice);
  }

  function send(slice: Uint8Array): void {
    socket.write(slice, (error) => {
      if (error) return;
      backlog -= slice.length;
      if (backlog > 0) sendSlice();
      onSent();
    });
  }

  return {
    write: (type, parts) => {
      if (backlog > backlogBytesMax) socket.destroy();
      if (socket.destroyed) return;
      if (backlog === 0) process.nextTick(sendSlice);
      for (const part of encodeFrame(type, parts)) {
        queued.push(part);
        backlog += part.length;
      }
    },
    isLimited,
    backlog: () => (socket.destroyed ? Infinity : backlog),
  };
}
