/**
 * Counts the items in CBOR without decoding it. One byte can decode to a value a hundred times its
 * size, and a 4 MB message of those would block the event loop for longer than a lease.
 */
import { AgentError } from '../base/error.ts';

/** More than any message between nodes holds; read in less than a tenth of a second. */
export const messageItemsMax = 2 ** 19;

/** Whether there are more than `max`; of malformed bytes, what could be read counts. */
export function holdsMoreThan(max: number, bytes: Uint8Array): boolean {
  if (bytes.length <= max) return false;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let items = 0;
  for (let at = 0; at < bytes.length; items++) {
    if (items > max) return true;
    const first = bytes[at] as number;
    const minor = first & 31;
    const width = minor < 24 || minor > 27 ? 0 : 1 << (minor - 24);
    const isText = first >> 5 === 2 || first >> 5 === 3;
    at += 1;
    if (at + width > bytes.length) break;
    if (isText && minor < 28) at += lengthAt(view, at, width, minor);
    at += width;
  }
  return items > max;
}

function lengthAt(view: DataView, at: number, width: number, minor: number): number {
  if (width === 0) return minor;
  if (width === 1) return view.getUint8(at);
  if (width === 2) return view.getUint16(at);
  if (width === 4) return view.getUint32(at);
  return view.getUint32(at) * 2 ** 32 + view.getUint32(at + 4);
}

/** Throws `too-large` before anything is decoded. */
export function refuseCrowded(what: string, bytes: Uint8Array): void {
  if (!holdsMoreThan(messageItemsMax, bytes)) return;
  throw new AgentError('too-large', `${what} of more than ${messageItemsMax} values`);
}
