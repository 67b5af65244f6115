/** Reads a file of CA certificates that a flag or a variable names. */
import type { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { errorText } from '../base/error.ts';
import { systemReason } from '../base/system-reason.ts';
import { certificatesIn } from '../client/trust.ts';
import { savedText } from '../system/saved-text.ts';
import { ExitError } from './exit-code.ts';

/** `source` is the flag or variable that names the file. */
export function readCaFile(file: string, source: string): string[] {
  const refusal = (why: string, cause?: unknown): ExitError =>
    new ExitError('usage', `${source}: ${file} ${why}`, { cause });
  let bytes: Buffer;
  try {
    bytes = readFileSync(file);
  } catch (cause) {
    throw refusal(`can't be read: ${systemReason(cause)}`, cause);
  }
  let found: X509Certificate[];
  try {
    found = certificatesIn(savedText(bytes) ?? bytes.toString('latin1'));
  } catch (cause) {
    throw refusal(`holds a damaged certificate: ${errorText(cause)}`, cause);
  }
  if (found.length === 0) throw refusal('holds no certificate in PEM format');
  return found.map(String);
}
