/**
 * The type and the sandbox of a bucket's object, on the S3 port and at the gateway. Strangers may
 * have uploaded it, so its bytes are never sniffed and it runs no script.
 */
import type { ObjectInfo } from '#base/wire/files/object-info.ts';
import { mediaTypeOf } from './file-type.ts';

/** Files that came another way than S3 have the type of their extension. */
export function dataTypeOf(info: Pick<ObjectInfo, 'headers'> | null, key: string): string {
  if (info === null) return mediaTypeOf(key);
  // Anybody can import an object's node, with a type that no header may have.
  const stored = info.headers['content-type'] ?? '';
  return /^[\t\x20-\x7e\x80-\xff]+$/.test(stored) ? stored : 'binary/octet-stream';
}

/** Browsers show no PDF in a sandbox. */
export const needsSandbox = (type: string | undefined): boolean => type !== 'application/pdf';

export const dataSandbox = 'sandbox';
