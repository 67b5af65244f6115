/** Decodes text as editors and shells save it. Windows PowerShell writes UTF-16 by default. */
import { isUtf8 } from 'node:buffer';

/** UTF-8, or UTF-16 with a byte order mark. The mark is dropped. Returns null for other bytes. */
export function savedText(bytes: Buffer): string | null {
  const mark = bytes.toString('hex', 0, 2);
  if (mark !== 'fffe' && mark !== 'feff')
    return isUtf8(bytes) ? bytes.toString('utf8').replace(/^\ufeff/, '') : null;
  if (bytes.length % 2 !== 0) return null;
  const units = Buffer.from(bytes.subarray(2));
  return (mark === 'feff' ? units.swap16() : units).toString('utf16le');
}
