/** Reads and checks the certificate and key that `http.tls` or `gateway.tls` names. */

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { createSecureContext } from 'node:tls';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { systemReason } from '#base/system-reason.ts';

const fileBytesMax = 1024 * 1024;

export interface TlsPaths {
  readonly certFile: string;
  readonly keyFile: string;
  /** The section that names them, for messages. @default http.tls */
  readonly setting?: string;
}

/** The PEM texts, as `tls.createServer` takes them. */
export interface TlsTexts {
  readonly cert: string;
  readonly key: string;
}

export interface TlsCredentials extends TlsTexts {
  /** The server's own certificate, without its chain. */
  readonly leaf: X509Certificate;
}

type Field = 'certFile' | 'keyFile';

const refusal = (paths: TlsPaths, field: Field, why: string): AgentError =>
  new AgentError('bad-request', `${paths.setting ?? 'http.tls'}.${field}: ${paths[field]} ${why}`);

async function textOf(paths: TlsPaths, field: Field): Promise<string> {
  const unreadable = (cause: unknown): never => {
    throw refusal(paths, field, `can't be read: ${systemReason(cause)}`);
  };
  const found = await stat(paths[field]).catch(unreadable);
  if (!found.isFile() || found.size > fileBytesMax)
    throw refusal(paths, field, 'is not a file of at most 1 MiB');
  return legacyHookDecode(await readFile(paths[field]).catch(unreadable));
}

export const readTlsTexts = async (paths: TlsPaths): Promise<TlsTexts> => ({
  cert: await textOf(paths, 'certFile'),
  key: await textOf(paths, 'keyFile'),
});

function leafOf(paths: TlsPaths, cert: string): X509Certificate {
  try {
    return new X509Certificate(cert);
  } catch {
    throw refusal(paths, 'certFile', 'holds no whole certificate in PEM format');
  }
}

function keyOf(paths: TlsPaths, key: string): KeyObject {
  if (/^(-----BEGIN |Proc-Type: 4,)ENCRYPTED/m.test(key))
    throw refusal(paths, 'keyFile', "needs a passphrase; remove it with 'openssl pkey'");
  try {
    return createPrivateKey(key);
  } catch {
    throw refusal(paths, 'keyFile', 'holds no whole private key in PEM format');
  }
}

/** Throws `bad-request` with the file and what is wrong with it. */
export function checkTlsTexts(paths: TlsPaths, texts: TlsTexts, wallMs: Ms): TlsCredentials {
  const leaf = leafOf(paths, texts.cert);
  if (!leaf.checkPrivateKey(keyOf(paths, texts.key)))
    throw refusal(paths, 'keyFile', `is not the key of the first certificate in ${paths.certFile}`);
  if (leaf.validToDate.getTime() < wallMs)
    throw refusal(paths, 'certFile', `expired at ${leaf.validToDate.toISOString()}`);
  try {
    createSecureContext(texts);
  } catch (thrown) {
    throw refusal(paths, 'certFile', `can't be used: ${errorText(thrown)}`);
  }
  return { ...texts, leaf };
}

export const loadTls = async (paths: TlsPaths | null): Promise<TlsCredentials | null> =>
  paths && checkTlsTexts(paths, await readTlsTexts(paths), Date.now());
