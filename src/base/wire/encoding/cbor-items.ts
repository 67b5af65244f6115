/** Measures CBOR without decoding it, so that bytes that would harm the decoder are refused. */
import { AgentError } from '../../error.ts';

/** No message between nodes has this many items. Decoding them takes under a tenth of a second. */
export const messageItemsMax = 2 ** 19;

/**
 * Whether there are more than `max` items; of malformed bytes, what could be read counts. One byte
 * can decode to a value a hundred times its size, and a 4 MB message of those would block the event
 * loop for longer than a lease.
 */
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
    if (isText && minor < 28) at += argumentOf(view, at, width, minor);
    at += width;
  }
  return items > max;
}

function argumentOf(view: DataView, at: number, width: number, minor: number): number {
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

const unknownLength = Number.MAX_SAFE_INTEGER;

/**
 * Measures the nesting depth of CBOR without recursion, before it is decoded. Hostile nesting would
 * overflow a decoder's stack at a different depth on each replica, and they would disagree about
 * the entry. Deepest nesting of arrays, maps and tags; malformed bytes answer for what could be
 * read.
 */
export function nestingOf(bytes: Uint8Array): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  /** Items still to come at each open level. */
  const open: number[] = [];
  let deepest = 0;
  let at = 0;
  while (at < bytes.length) {
    const first = bytes[at] ?? 0;
    const major = first >> 5;
    const minor = first & 31;
    const width = minor < 24 || minor === 31 ? 0 : 1 << (minor - 24);
    if (width > 8 || at + 1 + width > bytes.length) break;
    const argument = minor === 31 ? unknownLength : argumentOf(view, at + 1, width, minor);
    at += 1 + width;
    let top = open.length - 1;
    if (top >= 0) open[top] = (open[top] ?? 0) - 1;
    if ((major === 2 || major === 3) && minor !== 31) at += argument;
    else if (major >= 2 && major <= 6) {
      open.push(major === 5 && minor !== 31 ? argument * 2 : major === 6 ? 1 : argument);
      deepest = Math.max(deepest, open.length);
    } else if (first === 0xff) open.pop();
    for (top = open.length - 1; top >= 0 && (open[top] ?? 0) <= 0; top--) open.pop();
  }
  return deepest;
}
