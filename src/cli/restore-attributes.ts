/** Gives downloaded files and folders their stored modes and modification times. */
import { chmodSync, lutimesSync } from 'node:fs';
import {
  type Attributes,
  attributeHeaders,
  mtimePattern,
  safeMode,
} from '#content/ipld/attributes.ts';

export function attributesInHeaders(headers: Readonly<Record<string, unknown>>): Attributes {
  const mode = `${headers[attributeHeaders.mode]}`;
  const mtime = `${headers[attributeHeaders.mtime]}`;
  return {
    mode: /^[0-7]{1,4}$/.test(mode) ? Number.parseInt(mode, 8) : undefined,
    mtime: mtimePattern.test(mtime) ? mtime : undefined,
  };
}

/** A file with a stored mode may be secret, so only its owner can read the draft. */
export const draftMode = (attributes: Attributes | undefined, usual: number): number =>
  attributes?.mode === undefined ? usual : usual & 0o700;

/** Does not follow a symbolic link. */
export function restoreMtime(path: string, { mtime }: Attributes = {}): void {
  // Node reads a negative number as the present, but not a negative text.
  if (mtime !== undefined) lutimesSync(path, new Date(), mtime);
}

/** Only for a file or folder that this command has made: a mode would pass through a link. */
export function restoreAttributes(path: string, attributes: Attributes = {}): void {
  restoreMtime(path, attributes);
  if (attributes.mode !== undefined) chmodSync(path, safeMode(attributes.mode));
}
