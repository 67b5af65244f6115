/** A receiver's address and credentials. Its files are read anew for each delivery. */
import { readFile } from 'node:fs/promises';
import { unescape as decodePercents } from 'node:querystring';
import { systemReason } from '#base/system-reason.ts';
import type { ReceiverConfig } from '#cluster/config/monitoring-schema.ts';

export interface NotifyTarget {
  /** Without the user and the password. */
  readonly url: URL;
  readonly user: string;
  /** The user's password, or a token if there is no user. */
  readonly secret: string;
  /** PEM; null: the default CAs. */
  readonly ca: string | null;
}

const textOf = (file: string): Promise<string> =>
  readFile(file, 'utf8').catch((cause: unknown) => {
    throw new Error(`${file} can't be read: ${systemReason(cause)}`);
  });

async function caOf(file: string): Promise<string> {
  const text = await textOf(file);
  if (text.includes('CERTIFICATE-----')) return text;
  throw new Error(`${file} holds no PEM certificate`);
}

export async function receiverTargetOf({
  url: text,
  secretFile,
  caFile,
}: ReceiverConfig): Promise<NotifyTarget> {
  const url = new URL(text);
  const user = decodePercents(url.username);
  const secret =
    secretFile === undefined ? decodePercents(url.password) : (await textOf(secretFile)).trim();
  url.username = '';
  url.password = '';
  return { url, user, secret, ca: caFile === undefined ? null : await caOf(caFile) };
}
