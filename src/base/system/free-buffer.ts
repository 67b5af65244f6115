/** Returns a buffer's memory to the system without waiting for the garbage collector. */

/**
 * The whole buffer must not be used afterwards. A view of half a buffer or less is left alone: Node
 * cuts such small buffers from a shared pool, which can't be detached.
 */
export function freeBuffer({ buffer, byteLength }: Uint8Array): void {
  if (buffer instanceof ArrayBuffer && 2 * byteLength > buffer.byteLength) buffer.transfer(0);
}
